// Directory snapshots: the directories that allow them, the snapshots of one, or a diff.

import { address } from "../lib/address.js";
import { read } from "../lib/api.js";
import { div, fill, h } from "../lib/dom.js";
import { icon } from "../lib/icons.js";
import { breadcrumbs, failure } from "../lib/widgets.js";
import { diffCards } from "../snapshots/diff.js";
import { snapshotList } from "../snapshots/list.js";
import { rootsCard } from "../snapshots/roots.js";

/** @import { Place } from "../lib/address.js" */

/** @param {Place} place */
async function content(place) {
  const { path, query, signal } = place;
  if (query.has("from") || query.has("to")) return diffCards(place);
  const answer = await read("snapshots", { path, after: query.get("after") ?? "" }, signal);
  if ("roots" in answer) return rootsCard(place, answer.roots, answer.superuser);
  if ("snapshots" in answer) return snapshotList(place, answer.snapshots, answer.usage);
  location.replace(address("snapshots", answer.above));
  return div("loading", "Loading…");
}

/** @param {Place} place */
export async function snapshots(place) {
  const { root, path, query } = place;
  const tools = div(
    "actions",
    query.has("from") &&
      h("a", { class: "button", href: address("snapshots", path) }, icon("snapshot"), "Snapshots"),
    h("a", { class: "button", href: address("files", path) }, icon("directory"), "Browse"),
  );
  fill(
    root,
    div("title", breadcrumbs("snapshots", "Snapshots", path), tools),
    await content(place).catch((error) => div("card", failure(error))),
  );
}
