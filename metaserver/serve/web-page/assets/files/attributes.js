// Shows and edits extended attributes.

import { refresh } from "../lib/address.js";
import { change, is, read } from "../lib/api.js";
import { ask, field, input } from "../lib/dialog.js";
import { div, fill, h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { card, iconButton, later, note } from "../lib/widgets.js";
import { isLive } from "../snapshots/paths.js";

const HEX = /^0x([0-9a-f]{2})+$/i;

/** Returns a value as text, if saving that text gives the same bytes. @param {string} hex */
function readable(hex) {
  try {
    const text = decodeURIComponent(hex.slice("0x".length).replace(/../g, "%$&"));
    return HEX.test(text) || visible(text) !== text ? hex : text;
  } catch {
    return hex;
  }
}

/** @param {string} path @param {string} [known] */
async function edit(path, known, present = "") {
  const name = input(known ?? "user.", { required: true, readonly: Boolean(known) });
  const value = input(present, { autofocus: Boolean(known) });
  const content = [field("Name", name), field("Value", value, "Text, or bytes such as 0x00ff.")];
  await ask("Attribute", content, "Save", async () => {
    await change("SETXATTR", path, {
      "xattr.name": known ?? name.value,
      "xattr.value": HEX.test(value.value) ? value.value : `"${value.value}"`,
      flag: known ? "REPLACE" : "CREATE",
    });
    refresh();
  });
}

/** @param {string} path @param {string} name */
async function remove(path, name) {
  await ask(
    `Remove ${visible(name)}`,
    [h("p", {}, "This cannot be undone.")],
    "Remove",
    async () => {
      await change("REMOVEXATTR", path, { "xattr.name": name });
      refresh();
    },
    "danger",
  );
}

/** @param {string} path @param {string} name @param {string} value */
const row = (path, name, value) =>
  div(
    "attribute",
    div("", div("muted", visible(name)), value),
    isLive(path) && [
      iconButton("edit", `Edit ${visible(name)}`, () => edit(path, name, value)),
      iconButton("trash", `Remove ${visible(name)}`, () => remove(path, name)),
    ],
  );

/** @param {import("../lib/address.js").Place} place */
export function attributesCard({ path, signal }) {
  const add = iconButton("plus", "Add an attribute", () => edit(path));
  return card(
    "Attributes",
    isLive(path) && add,
    later(async (box) => {
      try {
        const all = await read("operation", { op: "GETXATTRS", path, encoding: "hex" }, signal);
        const rows = all.XAttrs?.map(({ name, value }) => row(path, name, readable(value ?? "")));
        fill(box, rows?.length ? div("body", rows) : note("None."));
      } catch (error) {
        if (!is(error, "AccessControl")) throw error;
        fill(box, note("You may not read them."));
      }
    }),
  );
}
