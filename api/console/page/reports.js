// What the list of segments offers for reports: the change since an earlier time, and the history as a file.
import { Failure, live, parameter, send } from "./api.js";
import { failed, h, instant, named, saveFile, sentence, show } from "./dom.js";
import { day } from "./panel.js";

const periods = [["", "The last count"], ["1d", "A day ago"], ["7d", "A week ago"], ["30d", "30 days ago"], ["90d", "90 days ago"], ["365d", "A year ago"]];
const byDate = "date";
const clockErrorSeconds = 60; // a node refuses a time in its future, and the browser's clock may be ahead
const historySeconds = 3600;

/**
 * sinceField chooses the time that the changes count from.
 * @param {URLSearchParams} state its since is one of the periods, or a date such as 2027-01-04
 * @param {(values: Record<string, string>) => void} set
 */
export function sinceField(state, set) {
  const chosen = () => state.get("since") ?? "";
  const isPeriod = () => periods.some(([key]) => key === chosen());
  const period = h("select", { id: "since", onchange }, [...periods, [byDate, "A date"]].map(([value, name]) => h("option", { value }, name)));
  const date = h("input", { id: "since-date", type: "date", min: "2000-01-01", onchange });
  const dateLabel = h("label", { class: "since" }, "Date", date);
  const notice = h("div", { role: "status" });
  [period.value, date.value, dateLabel.hidden] = isPeriod() ? [chosen(), "", true] : [byDate, chosen(), false];

  function onchange() {
    dateLabel.hidden = period.value !== byDate;
    set({ since: dateLabel.hidden ? period.value : date.validity.valid ? date.value : "" });
  }

  // A day stands for its end, so that the count of that day is taken in every time zone.
  function seconds() {
    const now = Math.floor(Date.now() / 1000);
    return isPeriod() ? now - parseInt(chosen()) * day : Math.min(new Date(chosen() + "T23:59:59").getTime() / 1000, now - clockErrorSeconds);
  }

  return {
    fields: [h("label", { class: "since" }, "Change since", period), dateLabel],
    notice,
    /** parameter continues the query of the list. */
    parameter: () => parameter("since", chosen() && `${seconds()}`),
    /**
     * within returns a page, or says instead that the history is too short for it.
     * @type {<Page>(reading: Promise<Page>) => Promise<Page | undefined>}
     */
    async within(reading) {
      try {
        const page = await reading;
        show(notice);
        return page;
      } catch (error) {
        if (!(error instanceof Failure) || error.problem?.code !== "history-too-short") throw error;
        show(notice, h("p", { class: "notice warn" }, sentence(error.message)));
        return undefined;
      }
    },
  };
}

/** @param {{since?: number, sinceCountedAt?: number}} page */
export function aboutSince({ since, sinceCountedAt }) {
  if (!since) return "";
  const late = sinceCountedAt ? `, which were recorded late, on ${instant(sinceCountedAt)}` : "";
  return `The changes refer to the counts of ${instant(since)}${late}. A segment that has ended since then has 0 users. `;
}

/** historyDownload saves a file only once all of it has arrived. */
export function historyDownload() {
  /** @type {AbortController | undefined} */
  let asking;
  const prefix = h("input", { id: "history-prefix", placeholder: "All segments", autocomplete: "off", spellcheck: "false" });
  const button = h("button", { id: "download-history" }, "Download history");
  const result = h("div", { role: "status" });

  /** @param {SubmitEvent} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (asking) return;
    const { signal } = (asking = new AbortController());
    button.ariaDisabled = "true";
    show(result, h("p", { class: "faint" }, "Loading…"));
    let bytes = 0;
    const arrived = (/** @type {number} */ more) => show(result, h("p", { class: "faint" }, `${((bytes += more) / 1e6).toFixed(1)} MB so far. Stay on this page.`));
    try {
      const { body } = await send(`history${live}${parameter("prefix", prefix.value)}`, { seconds: historySeconds, signal, arrived });
      const hasRows = /\n./.test(await body.slice(0, 1000).text());
      if (hasRows) saveFile("history.csv", body);
      show(result, hasRows ? h("p", {}, "The history is in ", named("history.csv"), ".") : h("p", { class: "notice" }, "No counts of such segments have been recorded. No file was saved."));
    } catch (error) {
      show(result, failed(error, "No file was saved."));
    }
    asking = undefined;
    button.ariaDisabled = null;
  }

  return {
    element: h("section", { id: "all-history" }, h("h2", {}, "History as a file"),
      h("small", {}, "A CSV file for a BI tool, with a row for each recorded count of each segment."),
      h("form", { onsubmit }, h("label", {}, "Titles that begin with", prefix), button), result),
    close: () => asking?.abort(),
  };
}
