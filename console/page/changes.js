import { get, scanSeconds } from "./api.js";
import { failed, h, instant, show, table } from "./dom.js";
import { signed } from "./figures.js";
import { pause } from "./pause.js";

/** @typedef {{title: string, since: number}} Watch */
/** @typedef {{at: number, entered: number, left: number}} Day */

const name = "Entries and exits";
const refreshMs = 5000;

/**
 * dailyChanges is hidden unless the segment is watched. It refreshes itself, so that the rest of the page never waits
 * for PostgreSQL.
 * @param {string} path
 * @param {string} title
 */
export function dailyChanges(path, title) {
  const trouble = h("div", { role: "status" });
  const numbers = h("div");
  const element = h("section", { id: "changes", class: "narrow", hidden: "" }, h("h2", {}, name), trouble, numbers);
  const closing = new AbortController();
  const { signal } = closing;

  async function refresh() {
    // This list comes from memory, so it tells also while PostgreSQL is down whether a failure is worth showing.
    /** @type {{watches: Watch[]}} */
    const { watches } = await get("watches", { signal });
    element.hidden = !watches.some((w) => w.title === title);
    show(numbers, element.hidden ? [] : perDay(await get(path + "/watch", { seconds: scanSeconds, signal })));
  }

  async function keepFresh() {
    while (!signal.aborted) {
      show(trouble, await refresh().then(() => [], (error) => failed(error, "The latest numbers are not available.")));
      await pause(refreshMs);
    }
  }

  keepFresh();
  return { element, close: () => closing.abort() };
}

/** @param {Watch & {days: Day[]}} watch */
function perDay({ since, days }) {
  const max = Math.max(1, ...days.flatMap((d) => [d.entered, d.left]));
  const bar = (/** @type {number} */ value) =>
    h("span", { class: "share" }, h("progress", { value, max, "aria-hidden": "true" }), value.toLocaleString());
  const date = new Intl.DateTimeFormat([], { dateStyle: "medium", timeZone: "UTC" });
  const rows = days.map((d) => [date.format(d.at * 1000), bar(d.entered), bar(d.left), signed(d.entered - d.left)]).reverse();
  return [
    h("small", {}, `Watched since ${instant(since)}. Exits include expiries.`),
    rows.length ? table(name, ["Day (UTC)", "Entered", "Left", "Net"], rows) : h("p", {}, "No entries or exits are recorded."),
  ];
}
