// What was deleted or overwritten, and is still kept. Only superusers see it.

import { release, releaseOlder, undelete, undeleteAll } from "../files/undelete.js";
import { address, refresh } from "../lib/address.js";
import { read } from "../lib/api.js";
import { field, input, timeInput } from "../lib/dialog.js";
import { div, fill, h, span } from "../lib/dom.js";
import { bytes, count, counted, duration, exactTime, time, visible } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { badge, breadcrumbs, button, card, figure, iconButton, table } from "../lib/widgets.js";

/** @import { DeletedTree, UndeleteStatus } from "../lib/types.js" */
/** @typedef {{user?: string, since?: string, until?: string}} Filter */

const PAGE = 50;

/** @type {import("../lib/widgets.js").Column[]} */
const COLUMNS = [
  ["Path", "grow"],
  ["Size", "number"],
  ["Files", "number wide"],
  ["Deleted by", "muted fixed wide"],
  ["Time", "muted fixed wide"],
  ["Kept until", "muted fixed wide"],
  [span("unseen", "Actions"), "tools"],
];

/** @param {DeletedTree} tree */
function row(tree) {
  const [path, user, when] = [visible(tree.path), visible(tree.user), exactTime(tree.deletedMs)];
  const { partOf } = tree;
  const back = { "aria-label": `Undelete ${path}`, onclick: () => undelete(tree) };
  return [
    div(
      "entry",
      icon(tree.directories > 0 ? "directory" : "file"),
      div(
        "caption",
        h("bdi", { class: "name" }, path),
        tree.cause === "Overwritten" && badge("plain", "overwritten"),
        partOf &&
          h("a", { class: "name", href: address("deleted", partOf) }, `part of ${visible(partOf)}`),
        h("small", { class: "narrow name" }, `${user}, ${when}`),
      ),
    ),
    bytes(tree.bytes),
    count(tree.files),
    h("span", { class: "owner", title: user }, user),
    when,
    time(tree.expiresMs),
    div(
      "row-actions",
      h("button", back, icon("restore"), span("wide", "Undelete")),
      !partOf && iconButton("trash", `Release ${path}`, () => release(tree)),
    ),
  ];
}

/** @param {UndeleteStatus} kept */
const figures = (kept) =>
  div(
    "figures",
    figure("All kept data", bytes(kept.bytes), `${bytes(kept.spaceBytes)} with replicas`),
    figure(
      "All kept files",
      count(kept.files),
      `and ${counted(kept.directories, "directory", "directories")}`,
    ),
    figure(
      "All deletions",
      count(kept.deletions),
      !!kept.oldestMs && `since ${time(kept.oldestMs)}`,
    ),
    kept.retentionMs > 0
      ? figure("Retention", duration(kept.retentionMs / 1000), "after each deletion")
      : figure("Retention", "Off", "New deletions are not kept"),
  );

/** @param {string} shown @param {Filter} filter */
function searchForm(shown, filter) {
  const [path, user] = [input(shown), input(filter.user ?? "", { placeholder: "anyone" })];
  const [since, until] = [timeInput(Number(filter.since)), timeInput(Number(filter.until))];
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    const times = { since: Date.parse(since.value), until: Date.parse(until.value) + 999 };
    const below = path.value.replace(/^(\w*hdfs:\/\/[^/]*)?\/?/, "/");
    history.pushState(null, "", address("deleted", below, { user: user.value.trim(), ...times }));
    refresh();
  }
  return h(
    "form",
    { class: "search", role: "search", onsubmit },
    [field("Path", path), field("Deleted by", user), field("From", since), field("Until", until)],
    h("button", { class: "primary" }, "Search"),
  );
}

/** @param {import("../lib/address.js").Place} place */
export async function deleted({ root, path, query, signal }) {
  const { user, since, until, cursor } = Object.fromEntries(query);
  const [filter, box] = [{ user, since, until }, div("listing deleted")];
  const heading = breadcrumbs("deleted", "Deleted", path, filter);
  let step = await read("deleted", { path, ...filter, cursor }, signal);
  const { kept, entries } = step;
  if (!kept) {
    const how = "With the setting undelete.retentionHours, deleted files stay for that long.";
    const off = div("empty", icon("restore"), h("b", {}, "Undelete is off."), how);
    return fill(root, div("title", heading), div("card", off));
  }
  // A release by time covers all paths and users, so it is not offered above a part of them.
  const showsAll = kept.deletions > 0 && path === "/" && !user;
  fill(
    root,
    div("title", heading, showsAll && button("trash", "Release older…", releaseOlder)),
    figures(kept),
    card(
      "Deletions",
      span("muted", "Newest first, in your time zone"),
      searchForm(path, filter),
      box,
    ),
  );
  const rows = () => entries.length > 0 && table(COLUMNS, entries.map(row));
  while (step.next && entries.length < PAGE) {
    fill(box, rows(), div("card-foot muted", `Searching at deletion ${count(step.next)}…`));
    step = await read("deleted", { path, ...filter, cursor: step.next }, signal);
    entries.push(...step.entries);
  }
  /** @param {string} label @param {number} [start] */
  const link = (label, start) =>
    h(
      "a",
      { class: "button", href: address("deleted", path, { ...filter, cursor: start }) },
      label,
    );
  const tools = div(
    "actions",
    entries.length > 1 &&
      button("restore", `Undelete these ${entries.length}`, () => undeleteAll(entries)),
    cursor && link("Newest"),
    !!step.next && link("Older", step.next),
  );
  const none = kept.deletions > 0 ? "No deletion matches." : "Nothing is kept.";
  const total = `${entries.length} of ${counted(kept.deletions, "deletion")}`;
  fill(
    box,
    rows() || div("empty", icon("trash"), none),
    div("card-foot", span("muted", total), tools),
  );
}
