// Missing permissions, hostile names and contents, and requests that the page would not send.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";

import {
  BASE,
  actAs,
  card,
  download,
  follow,
  ingress,
  listed,
  open,
  page,
  sees,
  submit,
  test,
  upload,
} from "./browser.mjs";
import { WORK, directory, eventually, get, names, status, write } from "./cluster.mjs";
import { inspect } from "./looks.mjs";

const api = (request, options) => fetch(`${BASE}ui/api/${request}`, options);
const POST = { method: "POST", headers: { "X-XSRF-Header": "1" } };

await test("a user without permission sees no names, sizes or contents, and changes nothing", async () => {
  await directory("/private", "ann", "700");
  await write("/private/salaries", "secret");
  await open("files/");
  await submit(/^User:/, { "User name": "@realm" }, /user\.name/);
  await actAs("eve");
  await sees("no access", page.locator("tr", { hasText: "private" }));
  await submit("Delete private", { "Skip the trash": true }, /Permission denied: user=eve/);
  await upload("mine", Buffer.from("x"));
  await sees(/mine was not uploaded.*Permission denied/);
  await follow("private");
  await sees("You may not see this.", card("Entries"));
  await inspect("denied");
  const file = "path=/private/salaries";
  for (const request of [
    `entry?${file}`,
    `content?${file}`,
    `blocks?${file}`,
    "findings?path=/private",
    "open?",
    "missing?",
  ]) {
    await eventually(async () => assert.equal((await api(`${request}&user.name=eve`)).status, 403));
  }
  const denied = /allowed=false.*eve.*cmd=listStatus.*src=\/private/;
  await eventually(async () =>
    assert.match(await readFile(`${WORK}/${ingress.host}.log`, "utf8"), denied),
  );
});

await test("hostile names stay text, and each leads to its own file", async () => {
  const hostile = [
    ['"><img src=x onerror=alert(1)>'],
    ["%2e%2e%2f+a b?op=DELETE&x=#;\\"],
    ["a\nb\u202egpj.exe ", "a\\u000ab\\u202egpj.exe␣"],
    ["w".repeat(255)],
    ["日本語 🙂"],
  ];
  for (const [name] of hostile) await write(`/odd/${name}`, `content of ${name}`);
  await actAs("hdfs");
  await open("files/odd");
  await listed(hostile.map(([name, shown]) => shown ?? name));
  await inspect("names");
  for (const [name, shown] of hostile) {
    await follow(shown ?? name);
    assert.equal(await page.locator("pre").textContent(), `content of ${name}`);
    await page.goBack();
  }
  // This one passes a DataNode in both directions.
  const [name, content] = [`${hostile[1][0]}é`, Buffer.alloc(100000, "x")];
  await upload(name, content);
  assert.ok((await download(`Download ${name}`)).content.equals(content));
  assert.ok((await names("/odd")).includes(name));
});

await test("stored HTML and SVG never run, and the page cannot make markup of text", async () => {
  const script = "<script>alert(1)</script>";
  await write("/odd/a.html", script);
  await write(
    "/odd/a.svg",
    `<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9">${script}</svg>`,
  );
  await open("files/odd/a.html");
  await sees(script);
  await open("files/odd/a.svg");
  await card("Preview").locator("img").waitFor();
  for (const [name, type] of [
    ["a.html", "application/octet-stream"],
    ["a.svg", "image/svg+xml"],
  ]) {
    const { headers, url } = await api(`content?path=/odd/${name}&image=true`);
    assert.equal(headers.get("content-type"), type);
    assert.equal(headers.get("x-content-type-options"), "nosniff");
    assert.equal(headers.get("content-security-policy"), "default-src 'none'; sandbox");
    await Promise.all([
      page.waitForEvent("download"),
      page.evaluate((to) => location.assign(to), url),
    ]);
  }
  await assert.rejects(
    page.evaluate(() => (document.body.innerHTML = "<p>")),
    /TrustedHTML/,
  );
});

await test("the API takes no change from another site, and no other operation", async () => {
  const target = "path=/odd/a.html&user.name=hdfs";
  for (const [request, options] of [
    [`operation?op=DELETE&${target}`, {}],
    [`operation?op=DELETE&${target}`, { method: "POST" }],
    [`content?${target}`, { method: "POST", body: "x" }],
    [`operation?op=TRUNCATE&newlength=0&${target}`, POST],
    ["content?path=/../../conf", {}],
    ["list?sort=colour", {}],
  ]) {
    assert.equal((await api(request, options)).status, 400, request);
  }
  const other = "operation?op=DELETE&path=/odd/a.html&user.name=eve&doas=hdfs";
  assert.equal((await api(other, POST)).status, 403);
  assert.equal((await api("v1/status")).status, 404);
  assert.equal((await status("/odd/a.html")).length, 25);
  assert.equal(String(await get("OPEN", "/private/salaries")), "secret");
});
