import { get, live } from "./api.js";
import { newChart } from "./chart.js";
import { counted, h, instant, question, segmentLink, show, table } from "./dom.js";
import { userQuestion } from "./user.js";

export function segmentView(title) {
  const path = "segments/" + encodeURIComponent(title);
  const count = h("p", { class: "figure" }, "…");
  const numbers = h("div");
  const chart = newChart();
  return {
    title,
    content: [
      count,
      h("h2", {}, "History and forecast"), chart.element, h("details", {}, h("summary", {}, "As a table"), numbers),
      h("h2", {}, "Overlap"), ...overlapQuestion(title),
      h("h2", {}, "Look up a user"), userQuestion(title),
    ],
    async refresh() {
      const [past, future] = (await Promise.all([get(path + "/history"), get(`${path}/forecast${live}&step=6h`)])).map((r) => r.points);
      const before = past.filter((p) => p.at < future[0].at);
      show(count, counted(future[0].usersCount, "user"));
      chart.draw(before, future);
      show(numbers, table("History and forecast", ["When", "What", "Users"], [
        ...before.map((p) => [instant(p.at), p.countedAt ? "tick, counted late" : "tick", p.usersCount]),
        ...future.map((p, i) => [instant(p.at), i ? "forecast" : "now", p.usersCount]),
      ]));
    },
    close: chart.close,
  };
}

function overlapQuestion(title) {
  const others = h("datalist", { id: "others" });
  const suggest = (all) => show(others, all.filter((s) => s.title !== title).map((s) => h("option", { value: s.title })));
  get("segments/count?limit=1000").then(suggest, () => {}); // titles can be typed too
  return [others, question("Other segment", "Compare", { id: "other", list: "others" }, async (other) => {
    const o = await get(`segments/overlap${live}&` + new URLSearchParams([["titles", title], ["titles", other]]), { seconds: 15 });
    const share = (s) => (o.intersection / (s.usersCount || 1)).toLocaleString([], { style: "percent", maximumFractionDigits: 1 });
    return [
      h("p", {}, `${counted(o.intersection, "user")} in both, ${o.union.toLocaleString()} in either.`),
      table("Overlap", ["Segment", "In both", "Users"], o.segments.map((s) => [segmentLink(s.title), share(s), s.usersCount])),
    ];
  })];
}
