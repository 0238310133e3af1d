import { get } from "./api.js";
import { counted, h, show } from "./dom.js";
import { trendLine } from "./figures.js";
import { pause } from "./pause.js";
import { age, savedLink, someTitles, ticksOf } from "./saved.js";
import { matcher, noMatch, spellsOut } from "./search.js";

/** @typedef {import("./saved.js").Definition & Partial<import("./saved.js").Count>} Row */

const pageRows = 20;
const trendTicks = 30;
const listMs = 10_000; // the list has all definitions: up to a megabyte
const trendMs = 300_000; // a trend takes a request of its own, and changes only at a tick
const retryMs = 30_000;
const settleMs = 300; // rows that pass by while the user types or turns pages get no trend

const columns = { Name: "text", Trend: "drawing", Users: "number", Counted: "number" };

/**
 * @param {URLSearchParams} state search and page
 * @param {import("./main.js").Changed} changed
 * @returns {import("./main.js").View}
 */
export function savedListView(state, changed) {
  /** @type {Row[]} */
  let all = [];
  let listDue = 0;
  /** @type {Map<string, {due: number, ticks?: import("./saved.js").Tick[]}>} By name; without ticks after a failure. */
  const trends = new Map();

  const search = h("input", { id: "search", type: "search", placeholder: "Name or segment", autocomplete: "off", spellcheck: "false", value: state.get("search") ?? "", oninput: () => go(1) });
  const summary = h("p", { class: "faint", role: "status" }, "Loading…");
  const searchNote = h("div", { role: "status" });
  const body = h("tbody");
  const previous = h("button", { id: "previous", onclick: () => turn(-1) }, "Previous");
  const next = h("button", { id: "next", onclick: () => turn(1) }, "Next");
  const position = h("span", { class: "faint", role: "status" });
  const pager = h("nav", { class: "pager", "aria-label": "Pages" }, position, previous, next);
  const head = h("thead", {}, h("tr", {}, Object.entries(columns).map(([name, kind]) => h("th", { class: kind }, name))));
  const list = h("div", { hidden: "" }, h("div", { class: "table segments saved" }, h("table", { "aria-label": "Saved audiences" }, head, body)), pager,
    h("small", {}, h("p", {}, `A trend shows up to ${trendTicks} recorded counts. A vertical line marks a change of the audience’s definition.`)));
  const toolbar = h("div", { class: "toolbar" }, h("label", {}, "Search", search), summary);

  function selection() {
    const isFound = matcher(search.value.trim());
    const matches = all.filter((a) => isFound([a.name, a.q, a.description].join("\n")));
    matches.sort((a, b) => Number(spellsOut(b.name, search.value)) - Number(spellsOut(a.name, search.value)));
    const last = Math.max(1, Math.ceil(matches.length / pageRows));
    const page = Math.min(last, Math.max(1, parseInt(state.get("page") ?? "") || 1));
    return { matches: matches.length, page, last, rows: matches.slice((page - 1) * pageRows, page * pageRows) };
  }

  /** @param {number} page */
  function go(page) {
    state = new URLSearchParams({ ...(search.value && { search: search.value }), ...(page > 1 && { page: `${page}` }) });
    changed(state);
  }

  /** @param {number} pages */
  function turn(pages) {
    const { page, last } = selection();
    if (page + pages < 1 || page + pages > last) return;
    go(page + pages);
    toolbar.scrollIntoView({ block: "start" });
  }

  /** @param {string} name */
  function trend(name) {
    const ticks = trends.get(name)?.ticks;
    if (!ticks) return h("span", { class: "faint" }, trends.has(name) ? "not available" : "…");
    if (ticks.length < 2 || ticks.every((t) => t.usersCount === null)) return h("span", { class: "faint" }, "–");
    return trendLine(ticks.map((t) => t.usersCount), ticks.map((t) => !!t.changed), ticks.filter((t) => t.countedAt).length);
  }

  /** @param {Row} audience */
  const row = ({ name, q, description, usersCount, asOf, emptySegments }) => h("tr", {},
    h("td", { class: "text" }, savedLink(name), h("small", {}, description || q),
      emptySegments?.length ? h("small", { class: "warn" }, "No members in ", someTitles(emptySegments, 3)) : []),
    h("td", { class: "drawing" }, trend(name)),
    h("td", { class: "number", "data-title": "Users" }, usersCount?.toLocaleString() ?? "–"),
    h("td", { class: "number", "data-title": "Counted" }, asOf ? age(asOf) : h("span", { class: "faint" }, "not yet")));

  function draw() {
    const { matches, page, last, rows } = selection();
    [list.hidden, pager.hidden] = [matches === 0, last === 1];
    show(summary, (search.value ? `${matches.toLocaleString()} of ` : "") + counted(all.length, "saved audience"));
    show(searchNote, all.length > 0 && matches === 0 ? noMatch("saved audience") : []);
    show(body, rows.map(row));
    show(position, `Page ${page} of ${last}`);
    [previous.ariaDisabled, next.ariaDisabled] = [`${page === 1}`, `${page === last}`];
  }

  return {
    title: "Saved audiences",
    content: [toolbar, searchNote, list, h("p", {}, h("a", { href: "#audience" }, "Build an audience"), " and save it, to follow its size over time.")],
    async refresh(signal) {
      if (listDue) draw(); // searching and paging go on while the node does not answer
      if (Date.now() >= listDue) {
        all = (await get("audiences", { signal })).audiences;
        listDue = Date.now() + (selection().rows.every((a) => a.asOf) ? listMs : 1000);
        draw();
      }
      await pause(settleMs);
      for (const { name } of selection().rows) {
        if (Date.now() < (trends.get(name)?.due ?? 0)) continue;
        const ticks = await ticksOf(name, signal).catch(() => undefined);
        signal.throwIfAborted();
        trends.set(name, { due: Date.now() + (ticks ? trendMs : retryMs), ticks: ticks?.slice(-trendTicks) });
        draw();
        if (!ticks) break; // more timeouts would hold up the counts
      }
    },
  };
}
