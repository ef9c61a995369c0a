// The parts that several views have.

import { address } from "./address.js";
import { SIGN_IN, is } from "./api.js";
import { div, fill, h, span } from "./dom.js";
import { bytes, reason, visible } from "./format.js";
import { icon } from "./icons.js";

/** @import { Child } from "./dom.js" */
/** @import { Icon } from "./icons.js" */

/** @param {string} title @param {Child} tools @param {Child[]} content */
export const card = (title, tools, ...content) =>
  h(
    "section",
    { class: "card", "aria-label": title },
    div("card-head", h("h2", {}, title), tools),
    ...content,
  );

/** @param {string} label @param {string} value @param {Child[]} notes */
export const figure = (label, value, ...notes) =>
  div("card figure", div("muted", label), div("value", value), div("muted", ...notes));

/** @param {string} level @param {string} text */
export const badge = (level, text) => span(`badge ${level}`, text);

/** @param {Child[]} text */
export const note = (...text) => h("p", { class: "note" }, ...text);

/** A bar beside a text with the same number. @param {number} share */
export const bar = (share, level = "") =>
  span(`bar ${level}`, h("i", { style: `width: ${Math.min(1, share || 0) * 100}%` }));

/** A bar that changes its colour when little is left. @param {number} share */
export const gauge = (share) =>
  bar(share, share >= 0.95 ? "critical" : share >= 0.8 ? "warning" : "");

/** A gauge of disks. The space that is neither free nor taken by replicas is grey.
 * @param {number} used @param {number} free @param {number} size */
export function diskGauge(used, free, size) {
  const [other, whole] = [Math.max(0, size - free - used), gauge(1 - free / size)];
  /** @param {number} part */
  const width = (part) => `width: ${(part / size || 0) * 100}%`;
  fill(whole, h("i", { style: width(used) }), h("i", { class: "other", style: width(other) }));
  return [whole, other > 0 && div("muted other-use", `${bytes(other)} used by others`)];
}

/** @param {string} label @param {number} value @param {number} max */
export const progress = (label, value, max) => h("progress", { "aria-label": label, value, max });

/** @param {Icon} name @param {string} label @param {() => unknown} onclick */
export const button = (name, label, onclick, classes = "") =>
  h("button", { type: "button", class: classes, onclick }, icon(name), label);

/** @param {Icon} name @param {string} title @param {() => unknown} onclick */
export const iconButton = (name, title, onclick) =>
  h("button", { type: "button", class: "quiet", title, "aria-label": title, onclick }, icon(name));

/** @param {string} label @param {string} href */
export const linkButton = (label, href) => h("a", { class: "button", href }, label);

/** The address of the page before each one that was seen. @type {Map<string, string>} */
const pagesBefore = new Map();

/** Leads through a list that can only be read forwards. The first page has no `first`.
 * @param {string | false} first @param {string | false | null} next */
export function pager(first, next) {
  if (next) pagesBefore.set(next, location.hash);
  const previous = pagesBefore.get(location.hash);
  return (
    (first || next) &&
    h(
      "nav",
      { class: "actions", "aria-label": "Pages" },
      first && linkButton("First", first),
      previous && linkButton("Previous", previous),
      next && linkButton("Next", next),
    )
  );
}

/** A secure cluster also hides the totals above a directory that the user may not list. */
export const hiddenTotals = () => span("muted", SIGN_IN ? "not shown" : "no access");

/** @param {([string, Child] | false)[]} pairs */
export const facts = (...pairs) =>
  h("dl", {}, ...pairs.map((pair) => pair && [h("dt", {}, pair[0]), h("dd", {}, pair[1])]));

/** A heading, the classes of the cells, and `aria-sort`. The class `wide` needs a wide window.
 * @typedef {[Child, string?, string?]} Column */

/** @param {Column[]} columns @param {Child[][]} rows */
export function table(columns, rows) {
  const heads = columns.map(([title, classes, sort]) =>
    h("th", { scope: "col", class: classes, "aria-sort": sort }, title),
  );
  const lines = rows.map((cells) =>
    h(
      "tr",
      {},
      cells.map((cell, index) => h("td", { class: columns[index]?.[1] }, cell)),
    ),
  );
  return h("table", {}, h("thead", {}, h("tr", {}, heads)), h("tbody", {}, lines));
}

/** @param {string} path */
export const pathLink = (path) =>
  h("a", { class: "name", href: address("files", path) }, visible(path));

/** A heading with a link to each directory above.
 * @param {string} view @param {string} top @param {string} path
 * @param {import("./address.js").Parameters} parameters */
export function breadcrumbs(view, top, path, parameters = {}) {
  const names = path.split("/").filter(Boolean);
  const parts = [top, ...names].map((name, depth) => {
    const href = address(view, `/${names.slice(0, depth).join("/")}`, parameters);
    const text = h("bdi", { class: "name" }, visible(name));
    return depth === names.length ? text : [h("a", { href }, text), span("slash", "/")];
  });
  return h("h1", { class: "crumbs" }, ...parts);
}

/** @param {unknown} error */
export function failure(error) {
  const isDenied = is(error, "AccessControl");
  return h(
    "div",
    { class: "empty", role: "alert" },
    icon(isDenied ? "lock" : "alert"),
    isDenied && h("b", {}, "You may not see this."),
    h("p", {}, visible(reason(error))),
  );
}

/** A place that `load` fills, or else its error. @param {(box: HTMLElement) => Promise<void>} load */
export function later(load) {
  const box = div("", div("loading", "Loading…"));
  load(box).catch((error) => {
    if (error.name !== "AbortError") fill(box, failure(error));
  });
  return box;
}
