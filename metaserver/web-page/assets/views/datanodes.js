// The DataNodes, missing blocks, and open files.

import { address } from "../lib/address.js";
import { poll, read } from "../lib/api.js";
import { div, fill, h, span, update } from "../lib/dom.js";
import { bytes, count, counted, duration, visible } from "../lib/format.js";
import { sum } from "../lib/treemap.js";
import {
  badge,
  card,
  diskGauge,
  figure,
  later,
  note,
  pathLink,
  progress,
  table,
} from "../lib/widgets.js";
import { blocksFigure, capacityFigure } from "./figures.js";

/** @import { Datanode, Disk } from "../lib/types.js" */

const MAX_ROWS = 200;
const STALE_MS = 30000;
const PATHS_POLL_MS = 5000;

/** @type {Record<string, [string, string]>} */
const STATES = {
  InService: ["good", "In service"],
  Decommissioning: ["notice", "Decommissioning"],
  Decommissioned: ["plain", "Decommissioned"],
  EnteringMaintenance: ["notice", "Entering maintenance"],
  InMaintenance: ["plain", "In maintenance"],
};

/** @param {Datanode} datanode @returns {[string, string]} the level and the text */
function stateOf({ live, state, silentMs }) {
  const [level, text] = STATES[state] ?? ["plain", state];
  if (!live) return level === "plain" ? [level, `${text}, stopped`] : ["critical", "Dead"];
  return silentMs >= STALE_MS && level === "good" ? ["warning", "Stale"] : [level, text];
}

/** @param {Disk[]} disks */
function use(disks) {
  const [used, free] = [sum(disks.map((d) => d.used)), sum(disks.map((d) => d.remaining))];
  const size = sum(disks.map((disk) => disk.capacity));
  const rest = span("muted", ` · ${bytes(free)} of ${bytes(size)} free`);
  return [bytes(used), rest, ...diskGauge(used, free, size)];
}

/** @param {Datanode} datanode */
function row(datanode) {
  const { replicas, needed, disks, failedDisks } = datanode;
  const leaving =
    STATES[datanode.state]?.[0] === "notice" &&
    needed !== null &&
    div(
      "muted",
      progress("Blocks that are safe elsewhere", replicas - needed, replicas),
      `${counted(needed, "block")} left`,
    );
  const list = disks.map((disk) =>
    h(
      "div",
      { class: "disk", title: disk.id },
      `${disk.kind.toUpperCase()} `,
      disk.failed ? badge("critical", "Failed") : use([disk]),
    ),
  );
  return [
    [h("b", { class: "name" }, visible(datanode.name)), div("muted", datanode.address)],
    [badge(...stateOf(datanode)), leaving],
    visible(datanode.rack),
    h(
      "details",
      {},
      h(
        "summary",
        {},
        counted(disks.length, "disk"),
        " ",
        failedDisks > 0 && badge("critical", `${failedDisks} failed`),
      ),
      list,
    ),
    use(disks),
    counted(replicas, "replica"),
    `${duration(datanode.silentMs / 1000)} ago`,
  ];
}

/** Those that need attention come first. @param {Datanode[]} all @param {string} filter */
function list(all, filter) {
  if (all.length === 0) return [note("No DataNode has registered. Small files need none.")];
  /** @param {Datanode} datanode */
  const isFine = (datanode) => Number(stateOf(datanode)[0] === "good" && !datanode.failedDisks);
  const found = all
    .filter((d) => [d.name, d.address, d.rack, stateOf(d)[1]].join().toLowerCase().includes(filter))
    .sort((a, b) => isFine(a) - isFine(b) || a.name.localeCompare(b.name, "en", { numeric: true }));
  if (found.length === 0) return [note("No DataNode matches the filter.")];
  return [
    div(
      "tiles",
      table(
        [
          ["Name"],
          ["State"],
          ["Rack"],
          ["Disks"],
          ["Use"],
          ["Stores", "number"],
          ["Heartbeat", "number"],
        ],
        found.slice(0, MAX_ROWS).map(row),
      ),
    ),
    found.length > MAX_ROWS && note(`${count(found.length - MAX_ROWS)} more. Use the filter.`),
  ];
}

/** @param {"missing" | "open"} name @param {string} column @param {string} none
 * @param {AbortSignal} signal */
function paths(name, column, none, signal) {
  return later((box) =>
    poll(
      signal,
      async () => {
        const { count: all, files } = await read(name, {}, signal);
        const rows = files.map(({ path, detail }) => [pathLink(path), visible(detail)]);
        if (!all)
          return update(box, note(all === 0 ? none : "The leader has not checked the blocks."));
        update(
          box,
          table([["File", "half"], [column, "mono name"]], rows),
          all > rows.length && note(`These are ${rows.length} of ${count(all)}.`),
        );
      },
      PATHS_POLL_MS,
    ),
  );
}

/** @param {import("../lib/address.js").Place} place */
export async function datanodes({ root, query, signal }) {
  /** @type {Datanode[]} */
  let all = [];
  const [figures, box, label] = [div("figures"), div(""), "Filter by name, rack or state"];
  const value = query.get("filter") ?? "";
  const filter = h("input", { type: "search", value, placeholder: label, "aria-label": label });
  const draw = () => update(box, list(all, filter.value.toLowerCase()));
  filter.oninput = () => {
    history.replaceState(null, "", address("datanodes", "", { filter: filter.value }));
    draw();
  };
  await poll(signal, async () => {
    const [{ storage }, newest] = await Promise.all([
      read("overview", {}, signal),
      read("datanodes", {}, signal),
    ]);
    all = newest;
    const racks = new Set(all.map((datanode) => datanode.rack)).size;
    const live = all.filter((datanode) => datanode.live);
    const replicas = sum(live.map((datanode) => datanode.replicas));
    const stored = sum(live.flatMap((datanode) => datanode.disks.map((disk) => disk.used)));
    update(
      figures,
      figure(
        "Live",
        count(storage.live),
        `${count(storage.dead)} dead · ${counted(racks, "rack")}`,
      ),
      figure("Stored", bytes(stored), `in ${counted(replicas, "replica")}`),
      blocksFigure(storage),
      capacityFigure(storage),
    );
    draw();
    if (box.isConnected) return;
    const lists = div(
      "pair",
      card("Missing blocks", null, paths("missing", "Block", "No block is missing.", signal)),
      card("Open files", null, paths("open", "Writer", "No file is being written.", signal)),
    );
    const nodes = card("All DataNodes", filter, box);
    const cards = storage.blocks?.missing ? [lists, nodes] : [nodes, lists];
    fill(root, div("title", h("h1", {}, "DataNodes")), figures, ...cards);
  });
}
