import { get, live, parameter } from "./api.js";
import { changeSince, counted, failed, h, instant, saveFile, segmentLink, show } from "./dom.js";
import { whyEmpty } from "./empty.js";
import { signed, trendLine } from "./figures.js";
import { searchable } from "./names.js";
import { pause, typingMs } from "./pause.js";
import { aboutSince, historyDownload, sinceField } from "./reports.js";
import { allMatches, candidatesMax, matchesAsCSV, noMatch, searchFor } from "./search.js";

/** @typedef {import("./names.js").Segment & {trend?: number[], change?: number, expiring?: number}} Row */

/**
 * @typedef {object} Page the reply to GET /segments
 * @property {number} total
 * @property {number} matches
 * @property {string} [prefix]
 * @property {string} sort
 * @property {string} order
 * @property {Row[]} segments
 * @property {number[]} [ticks]
 * @property {number[]} [lateTicks]
 * @property {number} [since]
 * @property {number} [sinceCountedAt]
 * @property {string} [figuresMissing]
 * @property {number} [requests] how many the page took, if it is the result of a search by words
 */

const pageRows = 50;
const listSeconds = 15; // a node waits ten for the figures before it answers with the counts alone
const downloadSeconds = 120;
const restMsPerRequest = 2000; // a search that takes many requests is repeated less often

/** @type {{name: string | ((page: Page) => string), sort?: string, class: string, cell: (s: Row) => import("./dom.js").Child}[]} */
const columns = [
  { name: "Title", sort: "title", class: "text", cell: (s) => segmentLink(s.title) },
  { name: "Trend", class: "drawing", cell: (s) => (s.trend?.length ? trendLine([...sinceFirstUsers(s.trend), s.usersCount]) : none()) },
  { name: "Users", sort: "users", class: "number", cell: (s) => s.usersCount.toLocaleString() },
  { name: (page) => changeSince(page.since ? [page.since] : page.ticks ?? []), sort: "change", class: "number", cell: (s) => quietZero(s.change, signed) },
  { name: "Expire within a week", sort: "expiring", class: "number", cell: (s) => quietZero(s.expiring, (n) => n.toLocaleString()) },
];

const tooCommon = `These words are in more than ${candidatesMax.toLocaleString()} titles each, so the list has only the titles that contain exactly what you typed.`;

const none = () => h("span", { class: "faint" }, "–");

/** @type {(n: number | undefined, format: (n: number) => string) => import("./dom.js").Child} */
const quietZero = (n, format) => (n === undefined ? none() : n === 0 ? h("span", { class: "faint" }, "0") : format(n));

/**
 * @param {URLSearchParams} state search, sort and order as the API takes them, since, and page
 * @param {import("./main.js").Changed} changed
 * @returns {import("./main.js").View}
 */
export function segmentsView(state, changed) {
  /** @type {Page | undefined} */
  let shown;
  let typing = false;

  const search = h("input", { id: "search", type: "search", placeholder: "Words of a title", autocomplete: "off", spellcheck: "false", value: state.get("search") ?? "", oninput });
  const download = h("button", { id: "download", onclick: save }, "Download CSV");
  const since = sinceField(state, set);
  const allHistory = historyDownload();
  const summary = h("p", { class: "faint", role: "status" }, "Loading…");
  const problem = h("div", { role: "alert" });
  const remark = h("p", { class: "faint" });
  const searchNote = h("div", { role: "status" });
  const captions = columns.map(({ sort }) => (sort ? h("button", { id: "by-" + sort, onclick: () => sortBy(sort) }) : h("span")));
  const headings = columns.map((c, i) => h("th", { class: c.class }, captions[i]));
  const body = h("tbody");
  const previous = h("button", { id: "previous", onclick: () => turn(-1) }, "Previous");
  const next = h("button", { id: "next", onclick: () => turn(1) }, "Next");
  const position = h("span", { class: "faint", role: "status" });
  const pager = h("nav", { class: "pager", "aria-label": "Pages" }, position, previous, next);
  const list = h("div", { hidden: "" },
    h("div", { class: "table segments sortable" }, h("table", { "aria-label": "Segments" }, h("thead", {}, h("tr", {}, headings)), body)),
    pager, h("small", {}, remark));
  const filled = h("div", {}, h("div", { class: "toolbar" }, h("label", {}, "Search", search), since.fields, summary, download),
    problem, since.notice, searchNote, list, allHistory.element);
  const empty = h("div", { class: "narrow" });

  const pageNumber = () => Math.max(1, parseInt(state.get("page") ?? "") || 1);
  const lastPage = () => Math.max(1, Math.ceil((shown?.matches ?? 0) / pageRows));
  const typed = () => state.get("search") ?? "";
  const sortKey = () => state.get("sort") || (typed() ? "match" : "users");
  const sortedPath = () => `segments${live}${parameter("sort", sortKey())}${parameter("order", state.get("order"))}${since.parameter()}`;

  /** @param {Record<string, string>} values an empty one is the default */
  function set(values) {
    for (const [key, value] of Object.entries({ page: "", ...values })) {
      if (value) state.set(key, value);
      else state.delete(key);
    }
    list.ariaBusy = "true"; // until the rows are those that were asked for
    show(summary, "Loading…");
    show(searchNote);
    changed(state);
  }

  function oninput() {
    typing = true;
    set({ search: searchable(search.value.trim()) });
  }

  /** @param {string} sort */
  function sortBy(sort) {
    const first = (/** @type {string} */ sort) => (sort === "title" ? "asc" : "desc");
    const old = sortKey();
    const reversed = (state.get("order") ?? first(old)) === "asc" ? "desc" : "asc";
    set({ sort, order: sort === old ? reversed : first(sort) });
  }

  /** @param {number} pages */
  function turn(pages) {
    const wanted = pageNumber() + pages;
    if (wanted < 1 || wanted > lastPage()) return;
    set({ page: `${wanted}` });
    filled.scrollIntoView({ block: "start" });
  }

  // A plain link could not send the token.
  async function save() {
    if (download.ariaDisabled) return;
    download.ariaDisabled = "true";
    show(problem);
    try {
      const [path, options] = [sortedPath(), { seconds: downloadSeconds }];
      saveFile("segments.csv", await matchesAsCSV(await searchFor(typed(), options), path, options));
    } catch (error) {
      show(problem, failed(error, "No file was saved."));
    }
    download.ariaDisabled = null;
  }

  /** @type {(search: import("./search.js").Search, options: import("./api.js").Options) => Promise<Page>} */
  async function read(search, options) {
    const offset = (pageNumber() - 1) * pageRows;
    if (!search.byWords) return get(`${sortedPath()}&limit=${pageRows}&offset=${offset}${parameter("search", search.asked)}`, options);
    /** @type {Page} */
    const all = await allMatches(search, sortedPath(), options);
    return { ...all, segments: all.segments.slice(offset, offset + pageRows) };
  }

  /** @param {Page} page */
  function draw(page) {
    const names = columns.map(({ name }) => (typeof name === "string" ? name : name(page)));
    captions.forEach((caption, i) => show(caption, names[i]));
    [filled.hidden, list.hidden, pager.hidden] = [page.total === 0, page.matches === 0, lastPage() === 1];
    list.ariaBusy = null;
    show(summary, (state.has("search") ? `${page.matches.toLocaleString()} of ` : "") + counted(page.total, "segment"));
    headings.forEach((th, i) => (th.ariaSort = columns[i].sort !== page.sort ? null : page.order === "asc" ? "ascending" : "descending"));
    show(body, page.segments.map((s) => h("tr", {}, columns.map((c, i) => h("td", { class: c.class, "data-title": names[i] }, c.cell(s))))));
    show(position, `Page ${pageNumber().toLocaleString()} of ${lastPage().toLocaleString()}`);
    // A disabled button would lose the focus.
    [previous.ariaDisabled, next.ariaDisabled] = [`${pageNumber() === 1}`, `${pageNumber() === lastPage()}`];
    show(remark, aboutSince(page), aboutFigures(page));
  }

  return {
    title: "Segments",
    content: [filled, empty],
    async refresh(signal) {
      if (typing) {
        typing = false;
        await pause(typingMs);
      }
      const options = { seconds: listSeconds, signal };
      const search = await searchFor(typed(), options);
      const page = await since.within(read(search, options));
      if (!page) {
        list.hidden = true;
        return show(summary);
      }
      show(searchNote, search.tooCommon ? h("p", { class: "notice" }, tooCommon) : [], page.matches ? [] : noMatch("title"));
      if (page.total > 0) empty.replaceChildren();
      else if (!empty.hasChildNodes()) empty.replaceChildren(...whyEmpty(page.prefix));
      shown = page;
      if (pageNumber() > lastPage()) set({ page: `${lastPage()}` });
      else draw(page);
      if (page.requests) await pause((page.requests - 1) * restMsPerRequest);
    },
    close: allHistory.close,
  };
}

/** @param {Page} page */
function aboutFigures({ ticks, lateTicks = [], figuresMissing }) {
  if (figuresMissing) return h("span", { class: "warn", title: figuresMissing }, "Trends, changes and expiries are not available at the moment. The numbers of users are up to date.");
  const expiry = "A user leaves a segment when the membership expires, unless it is renewed before then.";
  if (!ticks?.length) return `Trends appear once Headcount has recorded the counts for the first time, normally within a day. ${expiry}`;
  const late = lateTicks.length ? `The counts of ${lateTicks.map((at) => instant(at)).join("; ")} were recorded late. ` : "";
  return `Headcount records all counts regularly, most recently on ${instant(ticks.at(-1))}. The trends go back at most to ${instant(ticks[0])}. ${late}${expiry}`;
}

/** @param {number[]} counts The zeros before a segment's first users are dropped, because the jump would flatten the rest. */
function sinceFirstUsers(counts) {
  return counts.slice(Math.max(0, counts.findIndex((n) => n > 0)));
}
