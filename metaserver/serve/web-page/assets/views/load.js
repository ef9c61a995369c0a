// The users, operations and caller contexts that cause the load.

import { address } from "../lib/address.js";
import { poll, read } from "../lib/api.js";
import { div, fill, h, update } from "../lib/dom.js";
import { count, percent, rounded, visible } from "../lib/format.js";
import { bar, card, figure, note, table } from "../lib/widgets.js";

const PERIODS = ["1", "5", "25"];
const MAX_ROWS = 10;

/** @param {string} name @param {import("../lib/types.js").TopEntry[]} entries
 * @param {number} total @param {string} none */
function ranking(name, entries, total, none = "No client has made a call.") {
  const rows = entries
    .slice(0, MAX_ROWS)
    .map((entry) => [
      h("bdi", { class: "name" }, visible(entry.name)),
      [percent(entry.load / total), bar(entry.load / total)],
      rounded(entry.callsPerSecond),
      h("bdi", { class: "name" }, visible(entry.mostly)),
    ]);
  const mostly = name === "User" ? "Top operation" : "Top user";
  const list = table([[name, "half"], ["Share"], ["Calls/s", "number"], [mostly, "wide"]], rows);
  return card(`${name}s`, null, rows.length > 0 ? list : note(none));
}

/** @param {import("../lib/address.js").Place} place */
export async function load({ root, query, signal }) {
  const minutes = PERIODS.find((own) => own === query.get("minutes")) ?? PERIODS[0];
  const choices = PERIODS.map((own) =>
    h(
      "a",
      { href: address("load", "", { minutes: own }), "aria-current": String(own === minutes) },
      `${own} min`,
    ),
  );
  const box = div("stack");
  await poll(signal, async () => {
    const { top, silent } = await read("load", { minutes }, signal);
    update(
      box,
      silent.length > 0 && note(`The load of ${visible(silent.join(", "))} is missing.`),
      div(
        "figures",
        figure("Calls per second", rounded(top.callsPerSecond), "at all servers"),
        figure("Load", top.load.toFixed(2), "threads that these calls keep busy"),
        figure("Waiting now", count(top.waiting), "connections and writes"),
      ),
      ranking("User", top.users, top.load),
      ranking("Operation", top.operations, top.load),
      ranking("Caller context", top.callerContexts, top.load, "No client has named its job."),
    );
    if (!box.isConnected) {
      fill(root, div("title", h("h1", {}, "Load"), div("choice", choices)), box);
    }
  });
}
