// Where the space goes: a treemap, directories near their quota, and those with small files.

import { quotas } from "../files/quota.js";
import { PAGE, scan } from "../files/scan.js";
import { address, join, parentOf } from "../lib/address.js";
import { read } from "../lib/api.js";
import { div, fill, h, span, update } from "../lib/dom.js";
import { bytes, count, counted, percent, visible } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { sum, treemap } from "../lib/treemap.js";
import { breadcrumbs, card, later, note, pathLink, table } from "../lib/widgets.js";
import { snapshotBanner } from "../snapshots/banner.js";
import { listsSnapshots } from "../snapshots/paths.js";
import { livePart } from "../snapshots/space.js";

/** @import { Box } from "../lib/treemap.js" */
/** @import { Row, Usage } from "../lib/types.js" */

const HUES = [262, 190, 65, 320, 150, 25, 230, 105];
/** So many directories also show what is in them. */
const OPENED = 8;
/** Pixels. Smaller parts are drawn together. */
const [MIN_AREA, HEADING, GAP] = [900, 30, 4];

/** @typedef {{by: "files" | undefined, inner: Map<string, Row[]>}} Options */

/** @param {Box} box */
const position = ({ x, y, width, height }) =>
  `left: ${x}px; top: ${y}px; width: ${width - GAP}px; height: ${height - GAP}px;`;

/** @param {Options} options @param {number} value */
const measure = ({ by }, value) => (by ? counted(value, "file") : bytes(value));

/** @param {Box} box @param {string} name @param {string} value */
const caption = ({ width, height }, name, value) =>
  width <= 52
    ? width > 24 && height > 60 && h("b", { class: "upright" }, name)
    : height > 30 && [h("b", {}, name), height > 48 && span("", value)];

/** @param {Options} options @param {Usage | null} usage */
const keptOf = ({ by }, usage) => usage?.inSnapshots[by ?? "bytes"] ?? 0;

/** @param {Box} box @param {string} parent @param {string} value @param {boolean} isTop */
function keptTile(box, parent, value, isTop) {
  const [href, title] = [address("snapshots", parent), `Kept by snapshots: ${value}`];
  const link = { class: "label", href, title, "aria-label": title, tabindex: isTop ? 0 : -1 };
  return h(
    "div",
    { class: "tile rest kept", style: position(box) },
    h("a", link, caption(box, "Kept by snapshots", value)),
  );
}

/** Draws the entries of a directory. All that `rows` lack of `total` becomes two tiles: one for
 * what only snapshots keep, and one for the rest.
 * @param {string} parent @param {Row[]} rows @param {{total: number, kept: number}} whole
 * @param {number} width @param {number} height @param {Options} options
 * @returns {HTMLElement[]} */
function tiles(parent, rows, { total, kept }, width, height, options, isTop = true) {
  const shown = rows.slice(0, PAGE).filter(({ key }) => (key / total) * width * height >= MIN_AREA);
  const weights = shown.map((row) => row.key);
  const ownKept = Math.max(0, kept - sum(shown.map(({ entry }) => keptOf(options, entry.usage))));
  const rest = total - sum(weights) - ownKept;
  weights.push(...[ownKept, rest].filter((weight) => weight > 0));
  return treemap(weights, width, height).flatMap((box, index) => {
    if (box.width <= GAP || box.height <= GAP) return [];
    if (index === shown.length && ownKept > 0) {
      return keptTile(box, parent, measure(options, ownKept), isTop);
    }
    if (index >= shown.length) {
      const title = `Entries that are small, or that you may not list: ${measure(options, rest)}`;
      return h(
        "div",
        { class: "tile rest", style: position(box), title },
        div(
          "label",
          caption(box, shown.length ? "Others" : "Many entries", measure(options, rest)),
        ),
      );
    }
    const { key, entry } = shown[index];
    const [path, value] = [join(parent, entry.name), measure(options, key)];
    const href = entry.directory
      ? address("space", path, { by: options.by })
      : address("files", path);
    const title = `${visible(path)}: ${value}, ${percent(key / total)}`;
    const inner = box.width > 130 && box.height > 100 && options.inner.get(path);
    const own = { total: key, kept: keptOf(options, entry.usage) };
    const style = position(box) + (isTop ? `--hue: ${HUES[index % HUES.length]}` : "");
    return h(
      "div",
      { class: inner ? "tile opened" : "tile", style },
      h(
        "a",
        { class: "label", href, title, "aria-label": title, tabindex: isTop ? 0 : -1 },
        caption(box, visible(entry.name), value),
      ),
      inner &&
        h(
          "div",
          { class: "inner", style: `left: ${GAP}px; top: ${HEADING}px` },
          tiles(path, inner, own, box.width - 2 * GAP, box.height - HEADING - GAP, options, false),
        ),
    );
  });
}

/** @param {HTMLElement} box @param {string} path @param {Options} options
 * @param {AbortSignal} signal */
async function drawMap(box, path, options, signal) {
  const {
    entry: { usage, directory },
    children,
  } = await read("entry", { path }, signal);
  if (!directory) return location.replace(address("files", path));
  const order = { sort: options.by ?? "size", descending: true };
  let total = (options.by ? usage?.files : usage?.bytes) ?? 0;
  if (usage && total === 0)
    return fill(box, div("empty", icon("space"), "Nothing takes space here."));
  const [map, status] = [div("treemap"), div("")];
  /** @type {Row[]} */
  let rows = [];
  const kept = keptOf(options, usage);
  const draw = () =>
    update(map, tiles(path, rows, { total, kept }, map.clientWidth, map.clientHeight, options));
  const observer = new ResizeObserver(draw);
  observer.observe(map);
  signal.addEventListener("abort", () => observer.disconnect());
  for await (const step of scan({ path, ...order }, children, signal)) {
    if (!map.isConnected) fill(box, status, map);
    rows = step.rows;
    if (!usage) total = rows.reduce((sum, row) => sum + row.key, 0);
    update(
      status,
      step.status ||
        note(
          usage
            ? `${bytes(usage.bytes)} in ${counted(usage.files, "file")}.`
            : "Only the entries whose totals you may see are shown.",
          " Choose a directory to descend into it.",
        ),
    );
    draw();
  }
  for (const { entry } of rows.filter((row) => row.entry.directory && row.key).slice(0, OPENED)) {
    const below = join(path, entry.name);
    // A directory that is gone or very large stays closed.
    const step = await read("list", { path: below, ...order }, signal).catch(() => undefined);
    if (step?.next === null) options.inner.set(below, step.rows);
    draw();
  }
}

/** @param {import("../lib/address.js").Place} place */
export async function space({ root, path, query, signal }) {
  if (listsSnapshots(path)) return location.replace(address("snapshots", parentOf(path)));
  const by = query.get("by") === "files" ? "files" : undefined;
  const choices = [
    ["Size", undefined],
    ["Number of files", "files"],
  ].map(([label, own]) =>
    h(
      "a",
      { href: address("space", path, { by: own }), "aria-current": String(own === by) },
      label,
    ),
  );
  const map = later((box) => drawMap(box, path, { by, inner: new Map() }, signal));
  const findings = read("findings", { path }, signal);
  const cut = "This tree is large, so the search covers only a part. Descend to search further.";
  const nearQuota = later(async (box) => {
    const { nearQuota: found, partial } = await findings;
    const rows = found.map((each) => [pathLink(each.path), quotas(each.usage)]);
    const none = note("No directory was found with 80% of its quota in use.");
    fill(box, rows.length ? table([["Directory"], ["Use"]], rows) : none, partial && note(cut));
  });
  const smallFiles = later(async (box) => {
    const { smallFiles: found, partial } = await findings;
    const rows = found.map(({ path: own, usage }) => {
      const live = livePart(usage);
      return [pathLink(own), count(live.files), bytes(live.bytes / live.files)];
    });
    const all = table([["Directory"], ["Files", "number"], ["Average", "number"]], rows);
    const none = note("No directory was found with 100 files of less than 1 MiB on average.");
    fill(box, rows.length ? all : none, partial && note(cut));
  });
  fill(
    root,
    div(
      "title",
      breadcrumbs("space", "Space", path, { by }),
      h("a", { class: "button", href: address("files", path) }, icon("directory"), "Browse"),
    ),
    snapshotBanner("space", path),
    card("Treemap", div("choice", choices), map),
    div(
      "pair",
      card("Near their quota", null, nearQuota),
      card("Many small files", null, smallFiles),
    ),
  );
}
