// Divides a rectangle into parts of given weights, each as square as possible.

/** @typedef {{x: number, y: number, width: number, height: number}} Box */

/** @param {number[]} numbers */
export const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** The worst aspect ratio, if these areas share a strip along a side.
 * @param {number[]} areas @param {number} side */
function worst(areas, side) {
  const square = (sum(areas) / side) ** 2;
  return Math.max(...areas.map((area) => Math.max(square / area, area / square)));
}

/** @param {number[]} weights positive, the largest first
 * @param {number} width @param {number} height */
export function treemap(weights, width, height) {
  const scale = (width * height) / sum(weights);
  const areas = weights.map((weight) => weight * scale);
  /** @type {Box[]} */
  const boxes = [];
  let [x, y] = [0, 0];
  while (areas.length > 0) {
    const isColumn = width - x >= height - y;
    const side = isColumn ? height - y : width - x;
    const strip = areas.splice(0, 1);
    while (areas.length > 0 && worst([...strip, areas[0]], side) <= worst(strip, side)) {
      strip.push(...areas.splice(0, 1));
    }
    const thickness = sum(strip) / side;
    let offset = 0;
    for (const length of strip.map((area) => area / thickness)) {
      if (isColumn) boxes.push({ x, y: y + offset, width: thickness, height: length });
      else boxes.push({ x: x + offset, y, width: length, height: thickness });
      offset += length;
    }
    if (isColumn) x += thickness;
    else y += thickness;
  }
  return boxes;
}
