// The preview of a file, and its blocks.

import { address } from "../lib/address.js";
import { read, readBytes, url } from "../lib/api.js";
import { div, fill, h, span } from "../lib/dom.js";
import { bytes, counted, visible } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { badge, card, later, note, table } from "../lib/widgets.js";

/** @import { Place } from "../lib/address.js" */

const [TEXT_BYTES, BINARY_BYTES, IMAGE_BYTES] = [64 * 1024, 256, 32 * 1024 ** 2];
const IMAGE = /\.(avif|bmp|gif|jpe?g|png|svg|webp)$/i;

/** @param {Uint8Array} data @param {number} offset */
function hexDump(data, offset) {
  return Array.from({ length: Math.ceil(data.length / 16) }, (_, line) => {
    const own = [...data.subarray(line * 16, line * 16 + 16)];
    const hex = own
      .map((byte) => byte.toString(16).padStart(2, "0"))
      .join(" ")
      .padEnd(47);
    const text = String.fromCharCode(...own).replace(/[^ -~]/g, ".");
    return `${(offset + line * 16).toString(16).padStart(8, "0")}  ${hex}  ${text}`;
  }).join("\n");
}

/** @param {Place} place @param {number} size @param {boolean} showsEnd */
async function excerpt({ path, signal }, size, showsEnd) {
  const offset = showsEnd ? Math.max(0, size - TEXT_BYTES) : 0;
  const all = new Uint8Array(
    await readBytes("content", { path, offset, length: TEXT_BYTES }, signal),
  );
  if (all.length === 0) return div("empty", icon("file"), "This file is empty.");
  const isText = !all.includes(0);
  const part = isText
    ? all
    : showsEnd
      ? all.subarray(-BINARY_BYTES)
      : all.subarray(0, BINARY_BYTES);
  const text = isText ? new TextDecoder().decode(part) : hexDump(part, offset + part.byteOffset);
  const extent = `The ${showsEnd ? "last" : "first"} ${bytes(part.length)} of ${bytes(size)}.`;
  return [part.length < size && note(extent), h("pre", { class: "preview", tabindex: 0 }, text)];
}

/** @param {Place} place @param {import("../lib/types.js").Entry} entry */
export function previewCard(place, entry) {
  const [{ path, query }, size] = [place, entry.usage?.bytes ?? 0];
  const [showsEnd, isImage] = [query.has("end"), IMAGE.test(path) && size <= IMAGE_BYTES];
  const choice =
    size > TEXT_BYTES &&
    !isImage &&
    div(
      "choice",
      [false, true].map((end) =>
        h(
          "a",
          { href: address("files", path, { end }), "aria-current": String(end === showsEnd) },
          end ? "End" : "Start",
        ),
      ),
    );
  return card(
    "Preview",
    choice,
    later(async (box) => {
      // Browsers run no script of an SVG file in this element.
      const image =
        isImage &&
        h("img", { src: url("content", { path, image: true }), alt: visible(entry.name) });
      const isShown =
        image &&
        (await image.decode().then(
          () => true,
          () => false,
        ));
      fill(box, isShown ? div("preview picture", image) : await excerpt(place, size, showsEnd));
      if (showsEnd) box.lastElementChild?.scrollTo(0, box.lastElementChild.scrollHeight);
    }),
  );
}

/** @param {import("../lib/types.js").Block} block */
function blockRow(block) {
  const { name, offset, bytes: size, open, awaited, backedUp, readFromStore, replicas } = block;
  const links = replicas.map((replica) =>
    span(
      "",
      typeof replica.index === "number" && span("muted", `${replica.index}: `),
      h("a", { href: address("datanodes", "", { filter: replica.name }) }, visible(replica.name)),
      replica.corrupt && [" ", badge("critical", "Damaged")],
    ),
  );
  if (readFromStore) links.push(badge("notice", "Read from the store"));
  else if (backedUp) links.push(badge("plain", "Backed up"));
  const none = awaited ? badge("plain", "Not reported yet") : badge("critical", "Missing");
  const good = new Set(replicas.filter(({ corrupt }) => !corrupt).map(({ index }) => index)).size;
  if (replicas.length > 0 && good < (block.needed ?? 1) && !readFromStore) links.unshift(none);
  const places = links.length > 0 ? div("replicas name", links) : none;
  return [name, bytes(offset), open ? badge("notice", "open") : bytes(size), places];
}

/** @param {Place} place @param {number} total */
export function blocksCard({ path, query, signal }, total) {
  return card(
    "Blocks",
    span("muted", counted(total, "block")),
    later(async (box) => {
      const { blocks, next } = await read(
        "blocks",
        { path, offset: query.get("offset") ?? 0 },
        signal,
      );
      fill(
        box,
        table(
          [
            ["Block", "mono"],
            ["Offset", "number wide"],
            ["Size", "number"],
            ["DataNodes", "grow"],
          ],
          blocks.map(blockRow),
        ),
        next !== null &&
          div(
            "card-foot",
            h(
              "a",
              { class: "button", href: address("files", path, { offset: next }) },
              "Next blocks",
            ),
          ),
      );
    }),
  );
}
