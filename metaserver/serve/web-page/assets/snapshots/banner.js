// Tells the visitor that a path is in a snapshot.

import { address, parentOf } from "../lib/address.js";
import { div, h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { linkButton } from "../lib/widgets.js";
import { snapshotOf } from "./paths.js";

/** @param {string} view @param {string} path */
export function snapshotBanner(view, path, isDirectory = true) {
  const snapshot = snapshotOf(path);
  if (!snapshot) return undefined;
  const { root, name, live } = snapshot;
  const compared = isDirectory ? live : parentOf(live);
  return div(
    "card banner notice",
    icon("snapshot"),
    h("p", {}, "You are in the read-only snapshot ", h("b", {}, h("bdi", {}, visible(name))), "."),
    div(
      "actions",
      linkButton("All snapshots", address("snapshots", root)),
      linkButton("Changes since", address("snapshots", compared, { from: name })),
      linkButton("Live version", address(view, live)),
    ),
  );
}
