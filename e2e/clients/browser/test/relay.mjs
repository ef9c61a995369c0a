// Contents that the servers relay. The DataNodes have only HTTPS, so that is all over HTTP.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFile, readdir, writeFile } from "node:fs/promises";
import http from "node:http";
import { setTimeout as pause } from "node:timers/promises";

import { test } from "./browser.mjs";
import {
  HOSTS,
  WORK,
  call,
  eventually,
  get,
  leader,
  metactl,
  negotiate,
  starter,
  status,
  write,
} from "./cluster.mjs";

const MIB = 1 << 20;
const content = randomBytes(2.5 * MIB);
const FILE = { blocksize: MIB, replication: process.env.DATANODES };
const has = async (path, bytes, range) => assert.ok((await get("OPEN", path, range)).equals(bytes));
const blocks = async (path) => (await get("GET_BLOCK_LOCATIONS", path)).locatedBlocks;

/** Starts an upload, and waits until it has reached the second block. */
async function begin(path, method = "PUT", op = "CREATE") {
  const location = await call(method, op, path, { ...FILE, noredirect: true });
  const request = http.request(location, { method }).on("error", () => {});
  request.write(content.subarray(0, 1.5 * MIB));
  await eventually(async () => assert.equal((await blocks(path)).length, 2));
  return request;
}

async function finish(path, request) {
  const [answer] = await once(request.end(content.subarray(1.5 * MIB)), "response");
  assert.equal(answer.statusCode, 201, String(await answer.toArray()));
  await has(path, content);
}

await test("relayed appends fill whole blocks, and a DataNode reads the same file", async () => {
  await write("/appended", content.subarray(0, 100), FILE);
  const ends = [100, 103, 103, MIB, MIB + 700, content.length];
  for (const [index, end] of ends.slice(1).entries()) {
    await call("POST", "APPEND", "/appended", {}, content.subarray(ends[index], end));
  }
  assert.equal((await blocks("/appended")).length, 3);
  await has("/appended", content);
  await has("/appended", content.subarray(MIB - 7, MIB + 993), { offset: MIB - 7, length: 1000 });
  assert.match(await negotiate("bob", "/appended?op=OPEN&noredirect=true"), /namenoderpcaddress/);
  const { FileChecksum } = JSON.parse(await negotiate("bob", "/appended?op=GETFILECHECKSUM"));
  assert.deepEqual(await get("GETFILECHECKSUM", "/appended"), FileChecksum);
});

await test("an upload can be read meanwhile, and leaves no file if it breaks", async () => {
  const request = await begin("/broken");
  await eventually(() => has("/broken", content.subarray(0, 1.5 * MIB)));
  request.destroy();
  await eventually(async () => assert.equal(await status("/broken"), undefined));
});

await test("an upload continues when another server takes the lead", async () => {
  const [request, first] = [await begin("/failover"), await leader()];
  await metactl(
    "transfer-leader",
    "--to",
    HOSTS.find((host) => host !== first),
  );
  await eventually(async () => assert.notEqual(await leader(), first));
  await finish("/failover", request);
});

if (FILE.replication > 1) {
  await test("an append that breaks closes the file with what has arrived", async () => {
    await write("/kept", "old", FILE);
    (await begin("/kept", "POST", "APPEND")).destroy();
    await eventually(async () =>
      assert.equal((await get("GET_BLOCK_LOCATIONS", "/kept")).isUnderConstruction, false),
    );
    const { length } = await status("/kept");
    await has("/kept", Buffer.concat([Buffer.from("old"), content], Math.max(length, MIB)));
  });

  await test("a read skips a corrupt replica", async () => {
    await finish("/corrupt", await begin("/corrupt"));
    const [{ block }] = await blocks("/corrupt");
    const directory = `${WORK}/datanode1`;
    const names = await readdir(directory, { recursive: true });
    const replica = `${directory}/${names.find((name) => name.endsWith(`blk_${block.blockId}`))}`;
    await writeFile(replica, (await readFile(replica)).fill(0, 300_000, 300_100));
    for (let round = 0; round < 10; round++) await has("/corrupt", content);
  });

  await test("an upload outlasts a pause with heartbeats, and the loss of a DataNode", async () => {
    const request = await begin("/survivor");
    await pause(25_000);
    await starter("kill-datanode", "1");
    await finish("/survivor", request);
  });
}
