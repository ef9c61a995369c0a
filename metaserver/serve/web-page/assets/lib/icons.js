// Icons of 20 by 20 units. They only decorate, so each needs a text beside it.

import { svg } from "./dom.js";

const PATHS = {
  alert: "M10 3 2 17h16zM10 8.5v3.5m0 2.5v.01",
  check: "m4.5 10.5 3.5 3.5 7.5-8",
  close: "m5 5 10 10m0-10L5 15",
  diff: "M10 3v8M6 7h8M6 16h8",
  directory: "M2.5 5q0-1 1-1h4l2 2h7q1 0 1 1v8q0 1-1 1h-13q-1 0-1-1z",
  download: "M10 3v9M6 8.5l4 4 4-4M3.5 14v2.5h13V14",
  edit: "m3.5 16.5 1-4 9-9 3 3-9 9zm8-11 3 3",
  file: "M4.5 2.5h7l4 4v11h-11zm7 0v4h4",
  lock: "M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3",
  plus: "M10 4v12M4 10h12",
  restore: "M7 4 3.5 7.5 7 11M4 7.5h8a4 4 0 0 1 0 8.5H8",
  snapshot: "M2.5 6.5h3.5l1.5-2.5h5L14 6.5h3.5V16h-15zM10 8.5a2.5 2.5 0 1 0 .01 0z",
  space: "M3 3h14v14H3zm8 0v14m0-6h6",
  theme: "M16.5 12A7 7 0 1 1 8 3.5a6.3 6.3 0 0 0 8.5 8.5z",
  trash: "M3.5 5.5h13M8 5.5V3h4v2.5m-7 0L6 17h8l1-11.5",
  upload: "M10 12.5v-9M6 7l4-4 4 4M3.5 14v2.5h13V14",
  user: "M10 3a3 3 0 1 0 .01 0zM4 17c0-6.5 12-6.5 12 0",
};

/** @typedef {keyof typeof PATHS} Icon */

/** @param {Icon} name */
export function icon(name) {
  const attributes = { class: `icon icon-${name}`, viewBox: "0 0 20 20", "aria-hidden": "true" };
  return svg("svg", attributes, svg("path", { d: PATHS[name] }));
}
