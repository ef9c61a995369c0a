// The figures about DataNodes, which two views show.

import { bytes, count, counted } from "../lib/format.js";
import { diskGauge, figure } from "../lib/widgets.js";

/** @import { Totals } from "../lib/types.js" */

/** @param {Totals} totals */
export function capacityFigure({ capacity, used, remaining }) {
  if (capacity === 0) return figure("Capacity", "–", "No DataNode is in service");
  const rest = [`${bytes(remaining)} free`, ...diskGauge(used, remaining, capacity)];
  return figure("Capacity", bytes(capacity), rest);
}

/** @param {Totals} totals */
export function blocksFigure({ reported, totalBlocks, blocks, live }) {
  let state = `on ${counted(live, "DataNode")}`;
  if (blocks?.missing) state = `${count(blocks.missing)} missing`;
  else if (blocks?.underReplicated) state = `${count(blocks.underReplicated)} under-replicated`;
  return figure("Blocks", count(totalBlocks ?? reported), state);
}
