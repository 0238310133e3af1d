// Small ways to show numbers.
import { h, svg } from "./dom.js";

/** @param {number} n */
export const signed = (n) => (n > 0 ? "+" : n < 0 ? "−" : "") + Math.abs(n).toLocaleString();

/**
 * percent never rounds some to none, or nearly all to all.
 * @param {number} part
 * @param {number} whole
 */
export function percent(part, whole) {
  const format = (/** @type {number} */ n) => n.toLocaleString([], { style: "percent", minimumFractionDigits: 1 });
  const share = part / (whole || 1);
  if (share > 0 && share < 0.001) return "<" + format(0.001);
  if (share > 0.999 && share < 1) return ">" + format(0.999);
  return format(share);
}

/** @type {(label: string, value: string, remark?: string) => HTMLElement} */
export const figure = (label, value, remark = "") =>
  h("div", { class: "figure" }, h("div", { class: "faint" }, label), h("strong", {}, value), h("small", {}, remark));

/** @type {(part: number, whole: number) => HTMLElement} */
export const shareBar = (part, whole) => h("span", { class: "share" },
  h("progress", { value: part, max: whole || 1, "aria-hidden": "true" }), h("span", {}, percent(part, whole)));

// A trend line's height stands for at least this share of its largest value, so that noise looks flat.
const trendSpanMin = 0.05;

/**
 * @param {(number | null)[]} values two or more, oldest first. A null is a gap, and not all are null.
 * @param {boolean[]} [marked] by value
 * @param {number} [late] how many of the values were recorded late
 */
export function trendLine(values, marked = [], late = 0) {
  const [width, height, margin] = [120, 24, 3];
  const known = values.filter((value) => value !== null);
  const [least, most, last] = [Math.min(...known), Math.max(...known), known[known.length - 1]];
  const span = Math.max(most - least, trendSpanMin * most, 1);
  const x = (/** @type {number} */ i) => (margin + (i / (values.length - 1)) * (width - 2 * margin)).toFixed(1);
  const y = (/** @type {number} */ value) => (height / 2 - ((value - (least + most) / 2) / span) * (height - 2 * margin)).toFixed(1);
  /** @type {string[][]} */
  const runs = [[]];
  values.forEach((value, i) => (value === null ? runs.push([]) : runs[runs.length - 1].push(`${x(i)},${y(value)}`)));
  return svg("svg", { class: "trend", viewBox: `0 0 ${width} ${height}`, role: "img" },
    svg("title", {}, `From ${known[0].toLocaleString()} to ${last.toLocaleString()}${late ? `, ${late} recorded late` : ""}`),
    marked.flatMap((is, i) => (is ? [svg("line", { x1: x(i), x2: x(i), y2: height })] : [])),
    // A line from a point to itself is drawn as a dot.
    runs.filter((run) => run.length).map((run) => svg("polyline", { points: (run.length > 1 ? run : [run, run]).join(" ") })),
    svg("circle", { cx: x(values.lastIndexOf(last)), cy: y(last), r: 2 }));
}
