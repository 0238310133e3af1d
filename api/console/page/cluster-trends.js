// The nodes keep no history of their vitals, so the page does, for as long as it is open.
import { svg } from "./dom.js";

const keptMs = 5 * 60_000;
const shortestMs = 30_000; // of the axis, which grows to keptMs
const gapMs = 10_000; // replies further apart are not joined by a line
const [width, height] = [100, 24];

/** @type {{at: number, vitals: Map<string, Cluster.Vitals | undefined>}[]} */
let samples = [];

/** @param {Cluster.Node[]} nodes */
export function remember(nodes) {
  const at = Date.now();
  samples = [...samples.filter((s) => s.at <= at && at - s.at <= keptMs), { at, vitals: new Map(nodes.map((n) => [n.id, n.vitals])) }];
}

/**
 * trends returns what draws a figure of one node over time. All nodes have the same scale, which starts at zero.
 * The line has a gap where the figure is not known.
 * @param {(vitals: Cluster.Vitals) => number | undefined} figure
 * @param {number} leastTop keeps a figure that is always small from filling the height
 */
export function trends(figure, leastTop) {
  const now = samples[samples.length - 1].at;
  const span = Math.max(now - samples[0].at, shortestMs);
  const top = Math.max(leastTop, ...samples.flatMap((s) => [...s.vitals.values()].map((v) => (v && figure(v)) ?? 0)));
  return (/** @type {string} */ id) => {
    let path = "";
    let previous = -Infinity;
    for (const { at, vitals } of samples) {
      const known = vitals.get(id);
      const value = known && figure(known);
      if (value !== undefined) {
        const point = `${(width * (1 - (now - at) / span)).toFixed(1)},${(height * (1 - value / top)).toFixed(1)}`;
        path += at - previous > gapMs ? `M${point}h0` : `L${point}`;
      }
      previous = value === undefined ? -Infinity : at;
    }
    return svg("svg", { class: "vital-trend", viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", "aria-hidden": "true" },
      svg("line", { x2: width, y1: height, y2: height }), svg("path", { d: path }));
  };
}
