// Directory snapshots: their lists, their files and their diffs. None is left at the end.

import assert from "node:assert/strict";

import {
  BASE,
  actAs,
  card,
  download,
  follow,
  listed,
  open,
  page,
  press,
  sees,
  test,
} from "./browser.mjs";
import { call, configure, directory, eventually, get, put, write } from "./cluster.mjs";
import { inspect } from "./looks.mjs";

const ROOT = "/ledger";
const HOSTILE = "<img src=x onerror=alert(1)> &to=#?";
const BOOK = "2025,paid\n".repeat(10240);
const AS_ANN = { "user.name": "ann" };

const snapshot = (snapshotname, root = ROOT) => put("CREATESNAPSHOT", root, { snapshotname });
const remove = (path) => call("DELETE", "DELETE", path, { recursive: true });
const row = (text) => page.locator("tbody tr", { hasText: text });
const cells = (expected, ...columns) =>
  eventually(async () => {
    const all = await page
      .locator("tbody tr")
      .evaluateAll((rows) => rows.map((one) => [...one.cells].map((cell) => cell.textContent)));
    assert.deepEqual(
      all.map((own) => columns.map((column) => own[column]).join(" ")),
      expected,
    );
  });

async function compare(fields) {
  for (const [label, value] of Object.entries(fields)) {
    await card("Compare").getByLabel(label, { exact: true }).fill(value);
  }
  await press("Compare");
}

await test("snapshots are listed with the space that they keep", async () => {
  await actAs("hdfs");
  await open("snapshots/");
  await sees("No directory is snapshottable here.");
  await directory(ROOT, "ann");
  await put("ALLOWSNAPSHOT", ROOT);
  await open(`files${ROOT}`);
  await follow("Snapshots", page.locator("main"));
  await sees("This directory has no snapshot.");
  await write(`${ROOT}/2025/book.csv`, BOOK, AS_ANN);
  await write(`${ROOT}/drafts/plan.txt`, "p".repeat(40960), AS_ANN);
  await write(`${ROOT}/notes.txt`, "first", AS_ANN);
  await put("SETXATTR", `${ROOT}/notes.txt`, { "xattr.name": "user.state", flag: "CREATE" });
  await snapshot("monday");
  await remove(`${ROOT}/2025/book.csv`);
  await put("SETPERMISSION", `${ROOT}/notes.txt`, { permission: "640" });
  await write(`${ROOT}/${HOSTILE}`, "new", AS_ANN);
  await snapshot(HOSTILE);
  await put("RENAME", `${ROOT}/notes.txt`, { destination: `${ROOT}/drafts/notes.txt` });
  await open("snapshots/");
  await cells([`${ROOT} 2 100 KiB 2 ann`], 0, 1, 3, 5, 6);
  await inspect("snapshottable");
  await follow(ROOT);
  await cells(["40 KiB 5 B 1", "140 KiB 100 KiB 1"], 2, 3, 5);
  await listed([HOSTILE, "monday"]);
  await inspect("snapshots");
  await follow("Browse");
  await sees("100 KiB", card("Kept by snapshots"));
  await inspect("files-snapshottable");
  await follow("Treemap");
  await page.getByRole("link", { name: "Kept by snapshots: 100 KiB" }).waitFor();
  await inspect("space-kept");
  await follow("Kept by snapshots: 100 KiB");
  await listed([HOSTILE, "monday"]);
});

await test("a snapshot is browsed like other files, but offers no change", async () => {
  const offersNoChange = async () =>
    assert.deepEqual(await page.locator("main :is(button, [type=checkbox])").allTextContents(), [
      "Go to…",
    ]);
  await row("monday").locator(".entry").click();
  await listed(["2025", "drafts", "notes.txt"]);
  await sees("You are in the read-only snapshot monday.");
  await offersNoChange();
  await inspect("files-in-snapshot");
  await follow("notes.txt");
  await sees("first", card("Preview"));
  await sees("user.state", card("Attributes"));
  await sees("644", card("Permissions"));
  await offersNoChange();
  await open(`space${ROOT}/.snapshot/monday`);
  await page.getByRole("link", { name: /monday\/2025\/book.csv: 100 KiB/ }).click();
  await sees("2025,paid", card("Preview"));
  await sees("localhost", card("Blocks"));
  assert.equal(String((await download("Download")).content), BOOK);
  await follow(".snapshot");
  await listed([HOSTILE, "monday"]);
});

await test("a diff names each change in both directions, and leads to both versions", async () => {
  await follow(`Changes since ${HOSTILE}`);
  await cells(["Modified .", "Renamed notes.txt to drafts/notes.txt", "Modified drafts"], 0, 1);
  await compare({ From: HOSTILE, To: "monday" });
  await sees("Created", row("2025/book.csv"));
  await sees("Deleted", row(HOSTILE));
  await compare({ From: "monday", To: "" });
  const renamed = "Renamed notes.txt to drafts/notes.txt";
  const top = ["Modified .", `Created ${HOSTILE}`, renamed, "Modified 2025"];
  await cells([...top, "Deleted 2025/book.csv", "Modified drafts", "Modified notes.txt"], 0, 1);
  await inspect("diff");
  await follow("After", row("Renamed"));
  await sees("640", card("Permissions"));
  await page.goBack();
  await follow("Before", row("book.csv"));
  await follow("Changes since");
  await cells(["Modified .", "Deleted book.csv"], 0, 1);
  await compare({ To: "monday" });
  await sees("Nothing has changed.");
  await compare({ To: "sunday" });
  await sees("Cannot find the snapshot", card("Changes"));
});

await test("other users see neither a diff with a closed directory nor foreign roots", async () => {
  await put("SETPERMISSION", `${ROOT}/drafts`, { permission: "700" });
  await actAs("eve");
  await open("snapshots/");
  await sees("No directory of yours is snapshottable here.");
  await open(`snapshots${ROOT}`);
  await follow("Changes since monday");
  await sees("You may not see this.", card("Changes"));
  await put("SETPERMISSION", ROOT, { permission: "700" });
  for (const name of ["snapshots", "diff"]) {
    const answer = await fetch(`${BASE}ui/api/${name}?path=${ROOT}&from=monday&user.name=eve`);
    assert.equal(answer.status, 403);
  }
  await actAs("ann");
  await sees("Modified", row("drafts").last());
  await actAs("hdfs");
});

await test("snapshots and changes are paged, and a snapshot names its schedule", async () => {
  const numbers = Array.from({ length: 210 }, (_, number) => String(number).padStart(3, "0"));
  await Promise.all(numbers.map((number) => put("MKDIRS", `${ROOT}/2025/${number}`)));
  await open(`snapshots${ROOT}/2025?from=${encodeURIComponent(HOSTILE)}`);
  const seen = [];
  for (let isLast = false; !isLast; ) {
    const shown = page.locator(".diff bdi");
    await eventually(async () => assert.ok(!seen.includes(await shown.last().textContent())));
    seen.push(...(await shown.allTextContents()));
    isLast = (await page.getByRole("link", { name: "Next" }).count()) === 0;
    if (!isLast) await follow("Next");
  }
  await page.getByRole("link", { name: "Previous" }).waitFor();
  assert.deepEqual(seen.sort(), [".", ...numbers]);

  await Promise.all(numbers.slice(0, 99).map((number) => snapshot(number)));
  const nightly = { path: ROOT, intervalSeconds: 86400, keep: 7 };
  await configure({ snapshotSchedules: { nightly } });
  await eventually(async () => assert.equal((await get("GETSNAPSHOTLIST", ROOT)).length, 102));
  await configure({ snapshotSchedules: {} });
  await open(`snapshots${ROOT}`);
  await sees("100 of 102 snapshots");
  await follow("Next");
  await sees("schedule nightly", row("nightly-"));
  await inspect("snapshots-scheduled");
  await follow("Previous");
  await sees("100 of 102 snapshots");
});

// Later tests count the blocks and the files of the cluster.
await Promise.all(
  (await get("GETSNAPSHOTLIST", ROOT)).map(({ dirStatus }) =>
    call("DELETE", "DELETESNAPSHOT", ROOT, { snapshotname: dirStatus.pathSuffix }),
  ),
);
await remove(ROOT);
