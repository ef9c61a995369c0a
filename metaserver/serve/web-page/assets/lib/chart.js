// A chart of the last five minutes. Its legend has the values under the pointer, or the newest.

import { div, h, span, svg, update } from "./dom.js";
import { card } from "./widgets.js";

/** @import { Point } from "./types.js" */

/** As in `activity.rs`. */
const [SAMPLES, INTERVAL_SECONDS] = [150, 2];
const WIDTH = SAMPLES - 1;

/** Returns a round number whose half is round too. @param {number} value */
function ceiling(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 2, 3, 4, 6, 8].find((step) => step * unit >= value) ?? 10);
}

/** Draws values from 0 to 1, the newest first. Null leaves a gap.
 * @param {(number | null)[]} values @param {number} index */
function line(values, index) {
  let [stroke, area] = ["", ""];
  values.forEach((value, age) => {
    if (value === null) return;
    const [x, y] = [WIDTH - age, (100 - value * 100).toFixed(1)];
    const [starts, ends] = [age - 1, age + 1].map((other) => typeof values[other] !== "number");
    stroke += starts ? `M${x} ${y}h0` : `L${x} ${y}`;
    area += `${starts ? `M${x} 100` : ""}L${x} ${y}${ends ? "V100z" : ""}`;
  });
  return svg(
    "g",
    { class: `series-${index}` },
    svg("path", { class: "area", d: area }),
    svg("path", { class: "line", d: stroke }),
  );
}

/** @param {string} title @param {[keyof Point, string][]} series
 * @param {(value: number) => string} format @param {number} least the lowest top of the scale */
export function chart(title, series, format, least) {
  /** @type {Point[]} */
  let points = [];
  let age = 0;
  const [legend, scale, axis, plot] = [div("legend"), div("scale"), div("axis"), div("plot")];
  function draw() {
    const values = series.map(([key]) => points.map((point) => point[key]));
    const top = ceiling(Math.max(least, ...values.flat().map(Number)));
    update(
      legend,
      series.map(([, label], index) => {
        const value = values[index][age] ?? null;
        return span(
          `series-${index}`,
          `${label} `,
          h("b", {}, value === null ? "–" : format(value)),
        );
      }),
    );
    update(
      scale,
      [top, top / 2, 0].map((value) => span("", format(value))),
    );
    const pointed = age > 0 && h("b", {}, `${age * INTERVAL_SECONDS} s ago`);
    update(axis, span("", "5 min ago"), pointed, span("", "now"));
    const frame = { viewBox: `0 0 ${WIDTH} 100`, preserveAspectRatio: "none" };
    update(
      plot,
      svg(
        "svg",
        { ...frame, role: "img", "aria-label": `${title}, for five minutes` },
        svg("path", { class: "grid", d: [0, 50, 100].map((y) => `M0 ${y}H${WIDTH}`).join("") }),
        values.map((own, index) =>
          line(
            own.map((value) => value && value / top),
            index,
          ),
        ),
        age > 0 && svg("path", { class: "cursor", d: `M${WIDTH - age} 0V100` }),
      ),
    );
  }
  plot.onpointermove = plot.onpointerleave = ({ type, clientX }) => {
    const { right, width } = plot.getBoundingClientRect();
    age = type === "pointermove" ? Math.round(((right - clientX) / width) * WIDTH) : 0;
    draw();
  };
  return {
    element: card(title, legend, div("chart", scale, plot, axis)),
    /** @param {Point[]} newest */
    show(newest) {
      points = newest;
      draw();
    },
  };
}
