// Undelete, through a server that does not lead.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";

import {
  BASE,
  actAs,
  dialog,
  follow,
  ingress,
  listed,
  open,
  page,
  press,
  sees,
  submit,
  test,
} from "./browser.mjs";
import {
  WORK,
  call,
  configure,
  directory,
  eventually,
  get,
  names,
  status,
  write,
} from "./cluster.mjs";
import { inspect } from "./looks.mjs";

const HOSTILE = "<img src=x onerror=alert(1)>\n&id=1";
const SHOWN = `/sales/${HOSTILE.replace("\n", "\\u000a")}`;
const remove = (path, user = "hdfs") =>
  call("DELETE", "DELETE", path, { recursive: true, "user.name": user });
const post = (request, headers = { "X-XSRF-Header": "1" }) =>
  fetch(`${BASE}ui/api/${request}`, { method: "POST", headers });
const audited = (line) =>
  eventually(async () => assert.match(await readFile(`${WORK}/${ingress.host}.log`, "utf8"), line));

await test("a superuser finds deletions by path, user and time", async () => {
  await actAs("hdfs");
  await open("deleted/");
  await sees("Undelete is off.");
  await configure({ undelete: { retentionHours: 72 } });
  await directory("/sales", "ann");
  for (const name of ["2025/q1/a.csv", "2025/q2/b.csv", "report.txt", HOSTILE]) {
    await write(`/sales/${name}`, name.repeat(200), { "user.name": "ann" });
  }
  await write("/sales/report.txt", "new");
  await remove(`/sales/${HOSTILE}`);
  await remove("/sales/2025", "ann");
  await open("files/sales");
  await follow("Deleted here");
  await listed(["/sales/2025", SHOWN, "/sales/report.txt"]);
  await sees("3 days");
  await inspect("deleted");
  await page.getByLabel("Deleted by").fill("ann");
  await press("Search");
  await listed(["/sales/2025"]);
  await page.getByLabel("Until").fill("2020-01-01T12:00");
  await press("Search");
  await sees("No deletion matches.");
  assert.equal(await page.getByLabel("Until").inputValue(), "2020-01-01T12:00");
});

await test("other users and other sites can neither see nor change what is kept", async () => {
  await actAs("ann");
  await sees("You may not see this.");
  await actAs("hdfs");
  await configure({ permissionsEnabled: false, auditLog: false });
  assert.equal((await fetch(`${BASE}ui/api/deleted?user.name=ann`)).status, 403);
  for (const name of ["undelete", "release"]) {
    assert.equal((await post(`${name}?id=3&user.name=ann`)).status, 403);
    assert.equal((await post(`${name}?id=3&user.name=hdfs`, {})).status, 400);
    assert.equal((await post(`${name}?user.name=hdfs`)).status, 400);
    assert.equal((await fetch(`${BASE}ui/api/${name}?id=3&user.name=hdfs`)).status, 404);
    await audited(new RegExp(`allowed=false.*ugi=ann .*cmd=${name}`));
  }
  await configure({ permissionsEnabled: true, auditLog: true });
  assert.equal(await status("/sales/2025"), undefined);
});

await test("a tree, a part of one and an overwritten file come back", async () => {
  await open("deleted/sales/2025/q2");
  await sees("part of /sales/2025");
  await press("Undelete /sales/2025/q2");
  await press("Undelete", dialog);
  await sees("does not exist", dialog);
  await inspect("undelete");
  await press("Cancel", dialog);
  await submit("Undelete /sales/2025/q2", { Path: "/sales/x/q2", "Create missing parents": true });
  await listed(["b.csv"]);
  await audited(/allowed=true.*ugi=hdfs .*cmd=undelete.*src=\/sales\/2025\/q2.*dst=\/sales\/x\/q2/);
  await open("deleted/");
  await submit(`Undelete ${SHOWN}`);
  await open("deleted/");
  await submit("Undelete these 2", {}, "/sales/report.txt already exists");
  await listed(["/sales/report.txt"]);
  await submit("Undelete /sales/report.txt", { Path: "/sales/old.txt" });
  assert.deepEqual(await names("/sales"), ["2025", HOSTILE, "old.txt", "report.txt", "x"]);
  assert.equal(String(await get("OPEN", "/sales/old.txt")), "report.txt".repeat(200));
  assert.equal((await status("/sales/2025/q1/a.csv")).owner, "ann");
});

await test("deletions are paged, and released one by one or up to a time", async () => {
  await remove("/sales/x");
  for (let version = 0; version < 50; version++) await write("/sales/report.txt", "newer");
  await open("deleted/");
  await follow("Older");
  await listed(["/sales/x"]);
  await submit("Release /sales/x");
  await sees("0 of 50 deletions");
  await audited(/allowed=true.*cmd=releaseDeleted.*src=\/sales\/x/);
  await submit("Release older…", { until: "2020-01-01T00:00" });
  await sees("Released 0 deletions.");
  await submit("Release older…", { until: "2999-01-01T00:00" });
  await sees("Nothing is kept.");
  await remove("/sales");
  await open("");
  await follow("1 deletion");
  await listed(["/sales"]);
});
