// The snapshottable directories at a path.

import { address } from "../lib/address.js";
import { div, h, span } from "../lib/dom.js";
import { count, counted, visible } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { card, pager, table } from "../lib/widgets.js";
import { KEPT_COLUMNS, keptCells, sizeCell } from "./space.js";

/** @import { Page, Root } from "../lib/types.js" */

/** @type {import("../lib/widgets.js").Column[]} */
const COLUMNS = [
  ["Directory", "grow"],
  ["Snapshots", "number"],
  ["Size", "number wide"],
  ...KEPT_COLUMNS,
  ["Owner", "muted wide"],
];

/** @param {Root} root */
const row = ({ path, owner, snapshots, usage }) => [
  h(
    "a",
    { class: "entry", href: address("snapshots", path) },
    icon("directory"),
    h("bdi", { class: "name" }, visible(path)),
  ),
  count(snapshots),
  sizeCell(usage),
  ...keptCells(usage?.inSnapshots),
  h("span", { class: "owner", title: visible(owner) }, visible(owner)),
];

/** @param {import("../lib/address.js").Place} place
 * @param {Page<Root>} page @param {boolean} seesAll */
export function rootsCard({ path, query }, { rows: roots, total, next }, seesAll) {
  const none = div(
    "empty",
    icon("snapshot"),
    h("b", {}, `No directory ${seesAll ? "" : "of yours "}is snapshottable here.`),
    "A superuser allows snapshots with hdfs dfsadmin -allowSnapshot PATH.",
  );
  const shown = `${roots.length} of ${counted(total, "directory", "directories")}`;
  const pages = pager(
    query.has("after") && address("snapshots", path),
    next && address("snapshots", path, { after: next }),
  );
  return card(
    "Snapshottable directories",
    !seesAll && span("muted", "Only those that you own"),
    total === 0
      ? none
      : div(
          "listing",
          table(COLUMNS, roots.map(row)),
          div("card-foot", span("muted", shown), pages),
        ),
  );
}
