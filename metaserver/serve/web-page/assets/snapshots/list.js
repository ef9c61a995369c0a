// The snapshots of one directory.

import { address } from "../lib/address.js";
import { div, h, span } from "../lib/dom.js";
import { bytes, count, counted, exactTime, visible } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { badge, card, figure, note, pager, table } from "../lib/widgets.js";
import { compareForm } from "./diff.js";
import { snapshotPath } from "./paths.js";
import { KEPT_COLUMNS, keptCells, livePart, sizeCell } from "./space.js";

/** @import { Page, Snapshot, Usage } from "../lib/types.js" */

/** @type {import("../lib/widgets.js").Column[]} */
const COLUMNS = [
  ["Name", "grow"],
  ["Created", "muted fixed wide"],
  ["Size", "number wide"],
  ...KEPT_COLUMNS,
  [span("unseen", "Actions"), "tools"],
];

/** @param {string} root @param {Snapshot} snapshot */
function row(root, { name, created, schedule, usage, kept }) {
  const [shown, href] = [visible(name), address("snapshots", root, { from: name })];
  return [
    h(
      "a",
      { class: "entry", href: address("files", snapshotPath(root, name)) },
      icon("snapshot"),
      div(
        "caption",
        h("bdi", { class: "name" }, shown),
        schedule !== null && badge("plain name", `schedule ${visible(schedule)}`),
        h("small", { class: "narrow" }, exactTime(created)),
      ),
    ),
    exactTime(created),
    sizeCell(usage),
    ...keptCells(kept),
    h(
      "a",
      { class: "button", href, "aria-label": `Changes since ${shown}` },
      icon("diff"),
      span("wide fixed", "Changes since"),
    ),
  ];
}

/** @param {Usage} usage @param {number} total */
function figures(usage, total) {
  const [live, kept] = [livePart(usage), usage.inSnapshots];
  return div(
    "figures",
    figure("Snapshots", count(total), "of this directory"),
    figure("Live data", bytes(live.bytes), `in ${counted(live.files, "file")}`),
    figure("Kept data", bytes(kept.bytes), `${bytes(kept.space)} with replicas`),
    figure(
      "Kept files",
      count(kept.files),
      `and ${counted(kept.directories, "directory", "directories")}`,
    ),
  );
}

/** @param {import("../lib/address.js").Place} place
 * @param {Page<Snapshot>} page @param {Usage | null} usage */
export function snapshotList({ path, query }, { rows: snapshots, total, next }, usage) {
  const none = div(
    "empty",
    icon("snapshot"),
    h("b", {}, "This directory has no snapshot."),
    "Its owner takes one with hdfs dfs -createSnapshot PATH.",
  );
  if (total === 0) return [card("Snapshots", null, none)];
  const names = snapshots.map(({ name }) => name);
  const rows = snapshots.map((snapshot) => row(path, snapshot));
  const pages = pager(
    query.has("after") && address("snapshots", path),
    next && address("snapshots", path, { after: next }),
  );
  return [
    usage && figures(usage, total),
    card("Compare", null, compareForm(path, { from: "", to: "" }, names)),
    card(
      "Snapshots",
      span("muted", "By name, in your time zone"),
      note(
        "A snapshot keeps what was removed before the next snapshot. " +
          "Deleting it frees only the part that no earlier snapshot contains.",
      ),
      div(
        "listing snapshots",
        table(COLUMNS, rows),
        div("card-foot", span("muted", `${rows.length} of ${counted(total, "snapshot")}`), pages),
      ),
    ),
  ];
}
