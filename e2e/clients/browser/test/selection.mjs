// Changes of several entries at once.

import assert from "node:assert/strict";

import { actAs, dialog, listed, open, page, press, sees, submit, test } from "./browser.mjs";
import { call, directory, names, put, status, write } from "./cluster.mjs";
import { inspect } from "./looks.mjs";

const TOP = "/shared";
const select = (name) => page.getByLabel(`Select ${name}`, { exact: true }).check();

await directory(TOP, "hdfs", "1777");
await directory(`${TOP}/tree`, "ann");
for (const name of ["a", "b", "foreign", "gone", "keep"]) {
  await write(`${TOP}/${name}`, name);
  if (name !== "foreign") await put("SETOWNER", `${TOP}/${name}`, { owner: "ann" });
}

await test("a new replication names each entry that fails, and changes the others", async () => {
  await actAs("ann");
  await open(`files${TOP}`);
  await select("all on this page");
  await page.getByLabel("Select keep").uncheck();
  await sees("5 selected");
  assert.equal(await page.getByRole("button", { name: "Delete", exact: true }).count(), 0);
  await inspect("selection");
  await call("DELETE", "DELETE", `${TOP}/gone`);
  const failures = /3 of 5 entries failed.*foreign: Permission.*gone: .*not exist.*tree: A dir/s;
  await submit("Set replication", { Replicas: "2" }, failures);
  for (const [name, replication] of Object.entries({ a: 2, b: 2, foreign: 1, keep: 1 })) {
    assert.equal((await status(`${TOP}/${name}`)).replication, replication, name);
  }
  await listed(["a", "b", "foreign", "keep", "tree"]);
});

await test("a second attempt to trash a selection repeats only what has failed", async () => {
  for (const name of ["a", "foreign", "tree"]) await select(name);
  await press("Delete selected");
  await press("Move to trash");
  await sees(/1 of 3 entries failed.*foreign: .*sticky bit/s, dialog);
  await inspect("selection-failure");
  await write(`${TOP}/a`, "new");
  await put("SETPERMISSION", TOP, { permission: "777" });
  await press("Move to trash");
  await listed(["a", "b", "keep"]);
  assert.deepEqual(await names(`/user/ann/.Trash/Current${TOP}`), ["a", "foreign", "tree"]);
});

await test("after Stop, no further entry is changed", async () => {
  for (const name of ["b", "keep"]) await select(name);
  async function stopFirst(route) {
    await press("Stop");
    await dialog.waitFor({ state: "detached" });
    await route.continue();
  }
  await page.route(/SETREPLICATION/, stopFirst, { times: 1 });
  await submit("Set replication", { Replicas: "3" });
  await sees("1 of 2 entries not done");
  assert.equal((await status(`${TOP}/keep`)).replication, 1);
  await page.reload();
});

await test("entries that the filter hides leave the selection", async () => {
  await select("all on this page");
  await page.getByLabel("Filter by name").fill("b");
  await sees("1 selected");
  await submit("Delete selected", { "Skip the trash": true });
  assert.deepEqual(await names(TOP), ["a", "keep"]);
  await actAs("hdfs");
});
