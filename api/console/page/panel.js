import { newChart } from "./chart.js";
import { h, instant, show, table } from "./dom.js";

/** @typedef {{key: string, name: string, days: number}} Range */

export const day = 86400;

/** @type {Record<"history" | "forecast", {name: string, usual: string, ranges: Range[]}>} */
const kinds = {
  history: {
    name: "History",
    usual: "all",
    ranges: [{ key: "1d", name: "Day", days: 1 }, { key: "7d", name: "Week", days: 7 }, { key: "30d", name: "Month", days: 30 }, { key: "all", name: "All", days: Infinity }],
  },
  forecast: {
    name: "Forecast",
    usual: "14d",
    ranges: [{ key: "1d", name: "Day", days: 1 }, { key: "14d", name: "2 weeks", days: 14 }, { key: "90d", name: "Quarter", days: 90 }, { key: "365d", name: "Year", days: 365 }],
  },
};

/**
 * panel is a chart with its ranges and its numbers.
 * @param {keyof typeof kinds} kind
 * @param {URLSearchParams} state
 * @param {import("./main.js").Changed} changed
 */
export function panel(kind, state, changed) {
  const { name, usual, ranges } = kinds[kind];
  const range = () => ranges.find((r) => r.key === state.get(kind)) ?? ranges.filter((r) => r.key === usual)[0];
  const chart = newChart(name, kind === "forecast");
  const lacking = h("p", { class: "no-chart" });
  const numbers = h("div");
  const buttons = ranges.map((r) => h("button", { id: `${kind}-${r.key}`, onclick: () => choose(r) }, r.name));
  const mark = () => buttons.forEach((button, i) => (button.ariaPressed = `${ranges[i] === range()}`));

  /** @param {Range} chosen */
  function choose(chosen) {
    state.set(kind, chosen.key);
    mark();
    chart.unzoom();
    changed(state);
  }

  mark();
  return {
    element: h("section", { id: kind },
      h("div", { class: "heading" }, h("h2", {}, name), h("div", { class: "choices", role: "group", "aria-label": "Range of the " + kind }, buttons)),
      chart.element, lacking, h("details", {}, h("summary", {}, "As a table"), numbers)),
    range,
    /** @type {<P extends import("./chart.js").Plotted>(points: P[], lack: string, what: (p: P) => import("./dom.js").Children) => void} */
    draw(points, lack, what) {
      // One point makes no line: lack says why.
      [chart.element.hidden, lacking.hidden] = [points.length < 2, points.length >= 2];
      if (points.length >= 2) chart.draw(points);
      show(lacking, lack);
      show(numbers, table(name, ["When", "Kind of count", "Users"], points.map((p) => [instant(p.at), what(p), p.usersCount ?? ""])));
    },
    close: chart.close,
  };
}
