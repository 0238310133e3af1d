import { get, live } from "./api.js";
import { counted, h, row, segmentLink, show } from "./dom.js";

const pageRows = 100;
const collator = new Intl.Collator([], { numeric: true });
const columns = [
  { name: "Title", first: 1, compare: (a, b) => collator.compare(a.title, b.title) },
  { name: "Users", first: -1, compare: (a, b) => a.usersCount - b.usersCount, class: "number" },
];

// These outlast a look at one segment.
let [sortedBy, direction, sought] = [columns[1], -1, ""];

export function segmentsView() {
  let segments = [], rows = pageRows;
  const search = h("input", { id: "search", type: "search", value: sought, oninput: () => draw(pageRows) });
  const summary = h("p", { class: "faint", role: "status" }, "Loading…");
  const headings = columns.map((c) => h("th", { class: c.class ?? "" }, h("button", { onclick: () => sort(c) }, c.name)));
  const body = h("tbody");
  const list = h("div", { class: "table", hidden: "" }, h("table", { "aria-label": "Segments" }, h("thead", {}, h("tr", {}, headings)), body));
  const more = h("button", { id: "more", hidden: "", onclick: () => draw(2 * rows) }, "Show more");

  function sort(column) {
    [sortedBy, direction] = [column, column === sortedBy ? -direction : column.first];
    draw(pageRows);
  }

  function draw(limit) {
    [rows, sought] = [limit, search.value];
    const found = segments.filter((s) => s.title.toLowerCase().includes(sought.toLowerCase())).sort((a, b) => direction * sortedBy.compare(a, b));
    headings.forEach((th, i) => (th.ariaSort = columns[i] !== sortedBy ? null : direction > 0 ? "ascending" : "descending"));
    show(body, found.slice(0, rows).map((s) => row([segmentLink(s.title), s.usersCount])));
    if (segments.length === 0) show(summary, "No segments yet. Add a user with ", h("code", {}, "headcount put u1 sports"), ", or POST /users.");
    else show(summary, (sought ? `${found.length.toLocaleString()} of ` : "") + counted(segments.length, "segment"));
    list.hidden = found.length === 0;
    more.hidden = found.length <= rows;
  }

  return {
    title: "Segments",
    content: [h("label", {}, "Search", search), summary, list, more],
    async refresh() {
      segments = await get("segments/count" + live);
      draw(rows);
    },
  };
}
