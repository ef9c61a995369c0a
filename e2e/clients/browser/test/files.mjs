// Each action on files. WebHDFS confirms the results.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";

import {
  actAs,
  card,
  dialog,
  download,
  follow,
  ingress,
  listed,
  loaded,
  open,
  page,
  press,
  sees,
  submit,
  test,
  upload,
} from "./browser.mjs";
import { call, directory, eventually, get, names, put, status, write } from "./cluster.mjs";
import { inspect } from "./looks.mjs";

const HOME = "/user/ann";
const LARGE = randomBytes(3 << 20);
const LOGS = Array.from({ length: 105 }, (_, n) => `part-${1000 + n}`);

await directory(HOME, "ann");
await Promise.all(
  LOGS.map((name, n) => write(`/logs/web/${name}`, "x".repeat(1 + ((n * 2) % 105)))),
);
await write("/warehouse/sales/2025/orders.bin", LARGE, { blocksize: 1 << 20 });
await write("/warehouse/sales/2024/orders.bin", LARGE.subarray(2 << 20));
await write("/warehouse/notes.txt", `first line\n${"a line between\n".repeat(5000)}last line`);

await test("directories show their recursive size and number of files", async () => {
  await open("files/");
  await follow("warehouse");
  await listed(["notes.txt", "sales"]);
  const cells = await page.locator("tbody tr").last().locator("td").allTextContents();
  assert.deepEqual(cells.slice(0, 5), ["sales", "4 MiB", "2", "hdfs", "rwxr-xr-x"]);
  await inspect("files");
});

await test("pages, order and filter cover the directory, and are in the address", async () => {
  await submit("Go to…", { Path: "hdfs://analytics/logs/web" });
  await listed(LOGS.slice(0, 100));
  await follow("Next", page.locator(".card-foot"));
  await listed(LOGS.slice(100));
  await follow("Previous");
  await listed(LOGS.slice(0, 100));
  await follow("Size", page.locator("thead"));
  await page.locator("[aria-sort=descending]").waitFor();
  await follow("Next", page.locator(".card-foot"));
  await listed([2, 54, 1, 53, 0].map((n) => LOGS[n]));
  await page.getByLabel("Filter by name").fill("T-11");
  await listed(LOGS.slice(100).reverse());
  ingress.stripsPrefix = false;
  await page.reload();
  await listed(LOGS.slice(100).reverse());
  ingress.stripsPrefix = true;
});

await test("a file on a DataNode has a preview, blocks and a download", async () => {
  await open("files/warehouse/notes.txt");
  await sees("first line");
  await follow("End");
  await sees("last line");
  await open("files/warehouse/sales/2025/orders.bin");
  assert.equal(
    await card("Blocks")
      .getByRole("link", { name: /^localhost:/ })
      .count(),
    3,
  );
  const { name, content } = await download("Download");
  assert.ok(name === "orders.bin" && content.equals(LARGE), name);
  await inspect("file");
});

await test("uploads of each size arrive, and replace a file only after a question", async () => {
  await open(`files${HOME}`);
  await actAs("ann");
  const picture = await page.screenshot({ clip: { x: 0, y: 0, width: 200, height: 50 } });
  for (const [name, content] of [
    ["empty", Buffer.alloc(0)],
    ["a.png", picture],
    ["big", LARGE],
  ]) {
    await upload(name, content);
    await sees(`Uploaded ${name}.`);
    assert.ok(content.equals(await get("OPEN", `${HOME}/${name}`)), name);
    assert.equal((await status(`${HOME}/${name}`)).owner, "ann");
  }
  await upload("empty", Buffer.from("new"));
  await press("Replace");
  await sees("3 B", card("Entries"));
  await follow("a.png");
  assert.equal(
    await card("Preview")
      .locator("img")
      .evaluate((image) => image.naturalWidth),
    200,
  );
});

await test("an upload shows its progress, and a cancelled one keeps the former file", async () => {
  await open(`files${HOME}`);
  ingress.holdsUploads = true;
  await upload("empty", LARGE);
  await press("Replace");
  await sees(/iB of 3 MiB/);
  await eventually(async () => {
    const open = await page.evaluate(() =>
      fetch("ui/api/open?user.name=hdfs").then((r) => r.json()),
    );
    assert.equal(open.count, 1);
  });
  await press("Cancel the upload");
  ingress.holdsUploads = false;
  await eventually(async () => assert.deepEqual(await names(HOME), ["a.png", "big", "empty"]));
  assert.equal(String(await get("OPEN", `${HOME}/empty`)), "new");
});

await test("a replacement keeps mode and ACL, and asks again about a changed file", async () => {
  const path = `${HOME}/empty`;
  const holds = (text) =>
    eventually(async () => assert.equal(String(await get("OPEN", path)), text));
  for (const named of ["user:cy:r--,", ""]) {
    await put("SETACL", path, { aclspec: `user::rw-,${named}group::---,other::---` });
    const before = await get("GETACLSTATUS", path);
    await open(`files${HOME}`);
    await upload("empty", Buffer.from(`for ${named}`));
    await press("Replace");
    await holds(`for ${named}`);
    await page.getByLabel("Cancel the upload").waitFor({ state: "detached" });
    assert.deepEqual(await get("GETACLSTATUS", path), before);
  }
  await loaded();
  await upload("empty", Buffer.from("mine"));
  await dialog.waitFor();
  await write(path, "theirs", { "user.name": "ann" });
  await press("Replace");
  await sees("written during the upload", dialog);
  const copy = (await names(HOME)).find((name) => name.endsWith("._COPYING_"));
  assert.equal((await status(`${HOME}/${copy}`)).permission, "600");
  await press("Cancel", dialog);
  await eventually(async () => assert.deepEqual(await names(HOME), ["a.png", "big", "empty"]));
  await holds("theirs");
});

await test("an upload outlasts a lost rename or answer, and is kept if in doubt", async () => {
  await directory("/lost", "ann");
  for (const [name, times, message] of [
    ["answer", 1, "Uploaded answer."],
    ["request", 1, "Uploaded request."],
    ["all", 3, "all is complete, but may still have the name /lost/."],
  ]) {
    const lose = async (route) => {
      if (name === "answer") await route.fetch();
      await route.abort();
    };
    await open("files/lost");
    await page.route(/op=RENAME/, lose, { times });
    await upload(name, Buffer.from(name));
    await sees(message);
  }
  await press("Dismiss", page.locator(".toast.critical"));
  assert.match((await names("/lost")).join(), /^\.\d+\._COPYING_,answer,request$/);
  await call("DELETE", "DELETE", "/lost", { recursive: true });
});

await test("the keyboard alone creates, finds and opens a directory", async () => {
  async function activate(text) {
    for (let tabs = 0; (await page.evaluate(() => document.activeElement.textContent)) !== text;) {
      assert.ok(tabs++ < 20, `Tab does not reach ${text}`);
      await page.keyboard.press("Tab");
    }
    await page.keyboard.press("Enter");
  }
  await open(`files${HOME}`);
  await activate("New directory");
  await page.keyboard.type("work\n");
  await listed(["a.png", "big", "empty", "work"]);
  await page.keyboard.type("/w");
  await listed(["work"]);
  await activate("work");
  await sees("This directory is empty.");
});

await test("files are renamed, moved to the trash, restored and deleted", async () => {
  const trash = `${HOME}/.Trash/Current${HOME}`;
  await open(`files${HOME}`);
  await submit("Rename empty", { "New name": "big" }, /already exists/);
  await submit("Delete big");
  await submit("Rename empty", { "New name": "big" });
  await submit("Delete big");
  assert.match((await names(trash)).join(), /^big,big\d+$/);
  await open(`files${trash}/big`);
  await submit("Restore");
  assert.equal((await status(`${HOME}/big`)).length, LARGE.length);
  await open(`files${HOME}`);
  await submit("Delete big", { "Skip the trash": true });
  assert.equal((await names(trash)).length, 1);
  await submit("Delete .Trash");
  assert.deepEqual(await names(HOME), ["a.png", "work"]);
});

await test("owner, mode, ACL, quota and attributes are edited", async () => {
  const path = `${HOME}/work`;
  await open(`files${path}`);
  await actAs("hdfs");
  await submit("Edit owner and mode", { Owner: "bob", Group: "staff", "Group may write": true });
  const { owner, group, permission } = await status(path);
  assert.deepEqual([owner, group, permission], ["bob", "staff", "775"]);

  const base = "user::rwx\ngroup::r-x\nother::---";
  await submit("Edit the ACL", { Entries: `${base}\nuser:cy:rw-\ndefault:user:cy:r--` });
  await sees("mask::rwx", card("ACL"));
  assert.ok((await get("GETACLSTATUS", path)).entries.includes("default:user:cy:r--"));
  await submit("Edit the ACL", { Entries: `${base}\n group:a b:r-- ` }, 'name in "group:a b:r--"');
  await submit("Edit the ACL", { Entries: base });
  assert.deepEqual((await get("GETACLSTATUS", path)).entries, []);

  await submit("Edit the quota", { Space: "much" }, /is not a size/);
  await submit("Edit the quota", { Space: "1.5 MiB", Names: "10" });
  await sees("1 of 10 names");
  await submit("Edit the quota", { Names: "" });
  const { quota, spaceQuota } = await get("GETQUOTAUSAGE", path);
  assert.deepEqual([quota, spaceQuota], [-1, 3 << 19]);

  await submit("Add an attribute", { Name: "user.note", Value: "0s <b>é" });
  await sees("0s <b>é", card("Attributes"));
  await submit("Edit user.note", { Value: "0x00ff" });
  const attributes = () => get("GETXATTRS", path, { encoding: "hex" });
  assert.deepEqual(await attributes(), [{ name: "user.note", value: "0x00ff" }]);
  await loaded();
  await press("Edit owner and mode");
  await inspect("dialog");
  await press("Cancel", dialog);
  await submit("Remove user.note");
  assert.deepEqual(await attributes(), []);
});

await test("an upload beyond the quota names the cause, and leaves nothing", async () => {
  await upload("big", LARGE);
  await sees(/big was not uploaded.*quota/s);
  await press("Dismiss", page.locator(".toast.critical"));
  assert.deepEqual(await names(`${HOME}/work`), []);
});

await test("the chosen theme and user outlast a reload", async () => {
  const colour = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const light = await colour();
  await press("Switch between light and dark");
  await page.reload();
  await sees("hdfs", page.locator("header"));
  assert.notEqual(await colour(), light);
  await press("Switch between light and dark");
  assert.equal(await colour(), light);
});
