import { h } from "./dom.js";

/** @typedef {{at: number, usersCount: number, countedAt?: number}} Point */

const height = 300;
const colour = (/** @type {string} */ name) => () => getComputedStyle(document.documentElement).getPropertyValue(name);
const compact = new Intl.NumberFormat([], { notation: "compact", maximumFractionDigits: 2 });

// newChart shows a segment over time: the past as a solid line, the future as a dashed one.
export function newChart() {
  const element = h("div", { class: "chart", role: "img", "aria-label": "Users over time. The table below has the numbers." });
  const axis = { stroke: colour("--faint"), grid: { stroke: colour("--line"), width: 1 }, ticks: { show: false } };
  const line = { stroke: colour("--accent"), width: 2, points: { show: false } };
  const plot = new uPlot({
    width: 300,
    height,
    cursor: { drag: { x: false } },
    legend: { markers: { stroke: () => "var(--accent)", dash: (_, series) => (series === 2 ? "dashed" : "solid") } },
    scales: { y: { range: (_, _least, most) => [0, Math.max(1.05 * most, 1)] } },
    axes: [axis, { ...axis, values: (_, ticks) => ticks.map((n) => (Number.isInteger(n) ? compact.format(n) : "")) }],
    series: [{}, { ...line, label: "Counted" }, { ...line, label: "If nobody renews", dash: [8, 6] }],
  }, [[], [], []], element);
  const resized = new ResizeObserver(() => plot.setSize({ width: element.clientWidth, height }));
  resized.observe(element);
  return {
    element,
    /** @type {(past: Point[], future: Point[]) => void} Both lines have the first point of the future, which is now. */
    draw(past, future) {
      const all = [...past, ...future];
      const part = (/** @type {(i: number) => boolean} */ has) => all.map((p, i) => (has(i) ? p.usersCount : null));
      plot.setData([all.map((p) => p.at), part((i) => i <= past.length), part((i) => i >= past.length)]);
    },
    close() {
      resized.disconnect();
      plot.destroy();
    },
  };
}
