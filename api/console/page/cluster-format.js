import { h } from "./dom.js";

const significant = new Intl.NumberFormat([], { maximumSignificantDigits: 3 });
const rough = new Intl.NumberFormat([], { maximumSignificantDigits: 2 });

/** unknown stands for a figure that was not measured, which must not look like zero. */
export const unknown = () => h("span", { class: "faint", role: "img", "aria-label": "not known" }, "–");

/** whole rounds a number, but not a small one to zero. */
export const whole = (/** @type {number} */ n) => (n < 10 ? rough.format(n) : Math.round(n).toLocaleString());

/** @param {number} ms */
export const latency = (ms) => (ms < 995 ? `${rough.format(ms)} ms` : `${rough.format(ms / 1000)} s`);

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : `${whole(Math.round(seconds / 86400))} days`;
}

/** @param {number} n */
export function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  for (; n >= 1000 && unit < units.length - 1; unit++) n /= 1024;
  return `${significant.format(n)} ${units[unit]}`;
}

/**
 * ranges writes ascending numbers as "0–3, 7".
 * @param {number[]} numbers
 */
export function ranges(numbers) {
  /** @type {number[][]} */
  const runs = [];
  numbers.forEach((n, i) => (n === numbers[i - 1] + 1 ? runs[runs.length - 1].push(n) : runs.push([n])));
  return runs.map((run) => (run.length > 2 ? `${run[0]}–${run.at(-1)}` : run.join(", "))).join(", ");
}
