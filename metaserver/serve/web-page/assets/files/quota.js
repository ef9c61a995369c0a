// Shows and edits the quotas of a directory.

import { refresh } from "../lib/address.js";
import { change } from "../lib/api.js";
import { ask, field, input } from "../lib/dialog.js";
import { div, span } from "../lib/dom.js";
import { bytes, count, exactBytes, parseBytes, percent } from "../lib/format.js";
import { card, gauge, iconButton, note } from "../lib/widgets.js";
import { isLive } from "../snapshots/paths.js";

/** @import { Usage } from "../lib/types.js" */

/** WebHDFS's value that removes a quota. */
const NONE = -1;

/** @param {string} text @param {number} used @param {number} limit */
function line(text, used, limit) {
  const share = limit > 0 ? used / limit : 1;
  return div("quota", span("", text), span("muted", percent(share)), gauge(share));
}

/** @param {Usage} usage */
export function quotas({ files, directories, space, quota, spaceQuota }) {
  const names = files + directories;
  return [
    spaceQuota !== null && line(`${bytes(space)} of ${bytes(spaceQuota)}`, space, spaceQuota),
    quota !== null && line(`${count(names)} of ${count(quota)} names`, names, quota),
  ];
}

/** @param {string} path @param {Usage} usage */
async function edit(path, { quota, spaceQuota }) {
  const space = input(spaceQuota === null ? "" : exactBytes(spaceQuota), {
    placeholder: "No limit",
  });
  const names = input(String(quota ?? ""), { type: "number", min: "1", placeholder: "No limit" });
  const content = [
    field("Space", space, "Such as 500 GiB. Each replica counts."),
    field("Names", names, "Files and directories, including this one."),
  ];
  await ask("Quota", content, "Save", async () => {
    await change("SETQUOTA", path, {
      storagespacequota:
        space.value !== space.defaultValue && (space.value ? parseBytes(space.value) : NONE),
      namespacequota: names.value !== names.defaultValue && (names.value || NONE),
    });
    refresh();
  });
}

/** @param {string} path @param {Usage} usage */
export function quotaCard(path, usage) {
  const lines = quotas(usage);
  return card(
    "Quota",
    isLive(path) && iconButton("edit", "Edit the quota", () => edit(path, usage)),
    lines.some(Boolean) ? div("body", lines) : note("No limit."),
  );
}
