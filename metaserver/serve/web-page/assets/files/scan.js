// Reads one page of a directory in steps, and merges them. See `listing.rs`.

import { read } from "../lib/api.js";
import { count } from "../lib/format.js";
import { note, progress } from "../lib/widgets.js";

export const PAGE = 100;

/** Yields the best rows so far, with one more if a page follows. The last step has no status.
 * @param {import("../lib/address.js").Parameters} query
 * @param {number} entries @param {AbortSignal} signal */
export async function* scan(query, entries, signal) {
  /** @type {import("../lib/types.js").Row[]} */
  let rows = [];
  /** @type {string | null} */
  let from = "";
  for (let done = 0; from !== null;) {
    /** @type {import("../lib/types.js").Answers["list"]} */
    const step = await read("list", { ...query, from }, signal);
    // Later steps have later names, and the sort is stable. So only the server compares names.
    rows = query.descending
      ? [...step.rows, ...rows].sort((a, b) => b.key - a.key)
      : [...rows, ...step.rows].sort((a, b) => a.key - b.key);
    rows = rows.slice(0, PAGE + 1);
    const isFull = !query.sort && !query.descending && rows.length > PAGE;
    from = isFull ? null : step.next;
    done += step.read;
    const text = `Reading the directory: ${count(done)} of ${count(entries)} entries`;
    yield { rows, status: from !== null && note(progress("Entries read", done, entries), text) };
  }
}
