// What has changed between two snapshots, or since one. An empty name means now.

import { address, refresh } from "../lib/address.js";
import { read } from "../lib/api.js";
import { field, input } from "../lib/dialog.js";
import { div, fill, h, span } from "../lib/dom.js";
import { counted, visible } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { badge, card, later, note, pager, table } from "../lib/widgets.js";

/** @import { Change } from "../lib/types.js" */
/** @typedef {{from: string, to: string}} Versions */

const LEVELS = { Created: "good", Deleted: "critical", Modified: "notice", Renamed: "warning" };

/** @type {import("../lib/widgets.js").Column[]} */
const COLUMNS = [["Change"], ["Path", "grow"], ["Open", "fixed"]];

/** @param {string} shown @param {Versions} versions @param {string[]} suggestions */
export function compareForm(shown, versions, suggestions = []) {
  const list = "snapshot-names";
  const path = input(shown, { required: true });
  const from = input(versions.from, { list, required: true, placeholder: "a snapshot" });
  const to = input(versions.to, { list, placeholder: "now" });
  /** A field drops line breaks, which a name may contain. @param {HTMLInputElement} control */
  const valueOf = ({ value, defaultValue }) =>
    value === defaultValue.replace(/[\r\n]/g, "") ? defaultValue : value;
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    const below = valueOf(path).replace(/^(\w*hdfs:\/\/[^/]*)?\/?/, "/");
    const chosen = { from: valueOf(from), to: valueOf(to) };
    history.pushState(null, "", address("snapshots", below, chosen));
    refresh();
  }
  const options = suggestions.map((value) => h("option", { value }));
  return h(
    "form",
    { class: "search compare", onsubmit },
    [field("Directory", path), field("From", from), field("To", to)],
    h("datalist", { id: list }, options),
    h("button", { class: "primary" }, "Compare"),
  );
}

/** @param {Change} change */
function row({ kind, path, target, directory, before, after }) {
  /** @param {string} relative */
  const name = (relative) => h("bdi", { class: "name" }, visible(relative || "."));
  /** @param {string} label @param {string | null} version */
  const link = (label, version) =>
    version === null
      ? span("")
      : h("a", { href: address("files", version), title: visible(version) }, label);
  return [
    badge(LEVELS[kind], kind),
    div(
      "entry",
      icon(directory ? "directory" : "file"),
      div("caption", name(path), target !== null && [span("muted", " to "), name(target)]),
    ),
    div("versions", link("Before", before), link("After", after)),
  ];
}

/** @param {HTMLElement} box @param {import("../lib/address.js").Place} place
 * @param {Versions} versions */
async function showPage(box, { path, query, signal }, versions) {
  const cursor = query.get("cursor") ?? "";
  let step = await read("diff", { path, ...versions, cursor }, signal);
  // A step is bounded, so it may find nothing although changes follow.
  while (step.changes.length === 0 && step.next !== null) {
    fill(box, note("Searching for changes…"));
    step = await read("diff", { path, ...versions, cursor: step.next }, signal);
  }
  const { changes, next } = step;
  const pages = pager(
    cursor && address("snapshots", path, versions),
    next && address("snapshots", path, { ...versions, cursor: next }),
  );
  const none = cursor ? "There are no further changes." : "Nothing has changed.";
  const total = counted(changes.length, "change") + (pages ? " on this page" : "");
  fill(
    box,
    div(
      "listing diff",
      changes.length > 0 ? table(COLUMNS, changes.map(row)) : div("empty", icon("check"), none),
      (pages || changes.length > 0) && div("card-foot", span("muted", total), pages),
    ),
  );
}

/** @param {import("../lib/address.js").Place} place */
export function diffCards(place) {
  const { from = "", to = "" } = Object.fromEntries(place.query);
  /** @param {string} name */
  const version = (name) => (name ? h("b", {}, h("bdi", {}, visible(name))) : "now");
  return [
    card("Compare", null, compareForm(place.path, { from, to })),
    card(
      "Changes",
      span("muted name", "From ", version(from), " to ", version(to)),
      later((box) => showPage(box, place, { from, to })),
    ),
  ];
}
