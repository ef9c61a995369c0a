// The space that only snapshots keep. The totals of a directory include it.

import { bytes, count } from "../lib/format.js";
import { hiddenTotals } from "../lib/widgets.js";

/** @import { Amount, Usage } from "../lib/types.js" */

/** Returns the part of the totals that has a live path. @param {Usage} usage */
export const livePart = ({ bytes: size, files, inSnapshots: kept }) => ({
  bytes: size - kept.bytes,
  files: files - kept.files,
});

/** @type {import("../lib/widgets.js").Column[]} */
export const KEPT_COLUMNS = [
  ["Kept", "number"],
  ["Kept with replicas", "number wide"],
  ["Kept files", "number wide"],
];

/** @param {Amount | null | undefined} amount */
export const sizeCell = (amount) => (amount ? bytes(amount.bytes) : hiddenTotals());

/** @param {Amount | null | undefined} kept */
export const keptCells = (kept) => [
  sizeCell(kept),
  kept && bytes(kept.space),
  kept && count(kept.files),
];
