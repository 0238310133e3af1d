import { get, mayCurate, scanSeconds, send, writeSeconds } from "./api.js";
import { failed, failedWrite, h, instant, show, table, warned } from "./dom.js";
import { eventList } from "./events.js";
import { signed } from "./figures.js";
import { pause } from "./pause.js";

/** @typedef {{title: string, since: number}} Watch */
/** @typedef {{at: number, entered: number, left: number}} Day */

const name = "Entries and exits";
const refreshMs = 5000;

/**
 * watchSections begin and end a segment's watch, and show what it has recorded. They refresh themselves, so that the
 * rest of the page never waits for PostgreSQL. As in saved-forms.js, the buttons have no id.
 * @param {string} path
 * @param {string} title
 */
export function watchSections(path, title) {
  let watched = false;
  let refreshing = new AbortController();
  let closed = false;

  const toggle = h("button", { hidden: "", onclick });
  const outcome = h("div", { role: "alert" });
  const trouble = h("div", { role: "status" });
  const numbers = h("div");
  const events = eventList(title);

  function onclick() {
    if (toggle.ariaDisabled) return;
    if (watched) confirm();
    else write("PUT");
  }

  function confirm() {
    const cancel = h("button", { name: "cancel", onclick: dismiss }, "Cancel");
    outcome.replaceChildren(h("div", { class: "notice warn" },
      h("p", {}, "Stop watching this segment, for everybody? Other systems that follow it will no longer learn who enters and leaves, and they get no notice. If you watch it again later, the list of who entered and left starts empty, and only the numbers for each day remain."),
      h("div", { class: "actions" }, h("button", { name: "write", onclick: () => write("DELETE") }, "Stop watching"), cancel)));
    cancel.focus();
  }

  function dismiss() {
    toggle.focus();
    outcome.replaceChildren();
  }

  /** @param {"PUT" | "DELETE"} method */
  async function write(method) {
    dismiss();
    toggle.ariaDisabled = "true";
    try {
      const { body } = await send(path + "/watch", { method, seconds: writeSeconds });
      if (method === "PUT") show(outcome, warned(JSON.parse(await body.text()).warning));
      if (!closed) keepFresh("?consistency=linearizable"); // a load balancer may ask another node
    } catch (error) {
      show(outcome, failedWrite(error, method === "PUT" ? "watched" : "stopped"));
    }
    toggle.ariaDisabled = null;
  }

  /** @type {(freshness: string, signal: AbortSignal) => Promise<void>} */
  async function refresh(freshness, signal) {
    // This list comes from memory, so it tells also while PostgreSQL is down whether the segment is watched.
    /** @type {{watches: Watch[]}} */
    const { watches } = await get("watches" + freshness, { signal });
    if (watched !== watches.some((w) => w.title === title)) {
      watched = !watched;
      show(numbers);
      events.drop();
    }
    [toggle.hidden, toggle.name, events.element.hidden] = [!mayCurate(), watched ? "unwatch" : "watch", !watched];
    show(toggle, watched ? "Stop watching…" : "Watch");
    show(numbers, watched ? perDay(await get(`${path}/watch${freshness}`, { seconds: scanSeconds, signal }))
      : h("small", {}, "This segment is not watched. Once it is watched, Headcount records who enters it, who leaves it, and why."));
  }

  /** @param {string} freshness of the first refresh */
  async function keepFresh(freshness) {
    refreshing.abort();
    const { signal } = (refreshing = new AbortController());
    for (; !signal.aborted; freshness = "") {
      const notice = await refresh(freshness, signal).then(() => [], (error) => failed(error, "The latest numbers are not available."));
      if (!signal.aborted) show(trouble, notice);
      await pause(refreshMs);
    }
  }

  keepFresh("");
  return {
    element: h("div", { class: "columns" },
      h("section", { id: "changes" }, h("h2", {}, name), trouble, numbers, h("div", { class: "actions" }, toggle), outcome), events.element),
    close() {
      closed = true;
      refreshing.abort();
      events.drop();
    },
  };
}

/** @param {Watch & {days: Day[]}} watch */
function perDay({ since, days }) {
  const max = Math.max(1, ...days.flatMap((d) => [d.entered, d.left]));
  const bar = (/** @type {number} */ value) =>
    h("span", { class: "share" }, h("progress", { value, max, "aria-hidden": "true" }), value.toLocaleString());
  const date = new Intl.DateTimeFormat([], { dateStyle: "medium", timeZone: "UTC" });
  const rows = days.map((d) => [date.format(d.at * 1000), bar(d.entered), bar(d.left), signed(d.entered - d.left)]).reverse();
  return [
    h("small", {}, `Watched since ${instant(since)}. If it was watched before, the numbers include that time too. “Left” includes users whose membership expired.`),
    rows.length ? table(name, ["Day (UTC)", "Entered", "Left", "Change"], rows) : h("p", {}, "No entries or exits are recorded."),
  ];
}
