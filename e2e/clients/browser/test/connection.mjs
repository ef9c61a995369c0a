// The card "Connect". Hadoop's client gets only the files that it offers.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { promisify } from "node:util";

import { card, download, open, press, sees, test } from "./browser.mjs";
import { TOKEN, WORK, metactl, write } from "./cluster.mjs";
import { inspect } from "./looks.mjs";

await test("the downloaded configuration works for Hadoop's client, and has no key", async () => {
  const [connect, conf] = [card("Connect"), `${WORK}/downloaded`];
  await open("");
  if (TOKEN) await press("Sign in with Kerberos");
  const { members } = JSON.parse((await metactl("status", "-o", "json")).stdout);
  await sees(members[0].status.clusterId, connect);
  await sees(TOKEN ? "Kerberos" : "None", connect);
  await inspect(TOKEN ? "connect-secure" : "connect");
  await mkdir(conf);
  for (const name of await connect.getByRole("link").allTextContents()) {
    const file = await download(name);
    assert.ok(!file.content.includes("PRIVATE KEY"), name);
    await writeFile(`${conf}/${file.name}`, file.content);
  }
  const uri = await connect.locator("code").first().textContent();
  assert.ok((await readFile(`${conf}/core-site.xml`)).includes(`<value>${uri}</value>`));

  await write("/greeting", "hello ");
  const env = { ...process.env, HADOOP_CONF_DIR: conf };
  if (TOKEN) env.JAVA_TOOL_OPTIONS = `-Djava.security.krb5.conf=${conf}/krb5.conf`;
  const schemes = ["hdfs", TOKEN ? "swebhdfs" : "webhdfs"];
  const paths = schemes.map((scheme) => `${uri.replace(/^\w+/, scheme)}/greeting`);
  const words = ["fs", "-cat", "/greeting", ...paths];
  const { stdout } = await promisify(execFile)(process.env.HADOOP_SCRIPT, words, { env });
  assert.equal(stdout, "hello ".repeat(3));
});
