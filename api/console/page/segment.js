import { get, live, scanSeconds } from "./api.js";
import { watchSections } from "./changes.js";
import { titleField } from "./combobox.js";
import { copyable, folded, importCommand } from "./commands.js";
import { changeSince, counted, failed, h, named, segmentLink, show, table, warned } from "./dom.js";
import { figure, percent, shareBar, signed } from "./figures.js";
import { memberList } from "./members.js";
import { didYouMean, nearTitles } from "./names.js";
import { day, panel } from "./panel.js";
import { lastAsked, noteAsked } from "./place.js";
import { userQuestion } from "./user.js";

/** @typedef {import("./chart.js").Point} Point */

const forecastSteps = 96;

/**
 * A segment's history and its forecast have a chart each, so that an hour of history is not lost beside two weeks of
 * forecast.
 * @param {string} title
 * @param {URLSearchParams} state the ranges of history and forecast
 * @param {import("./main.js").Changed} changed
 * @returns {import("./main.js").View}
 */
export function segmentView(title, state, changed) {
  const path = "segments/" + encodeURIComponent(title);
  const absence = h("div", { role: "status" });
  const figures = h("div", { class: "figures" });
  const past = panel("history", state, changed);
  const future = panel("forecast", state, changed);
  future.element.querySelector(".plot")?.append(h("small", {}, "The forecast assumes that nobody is added or renewed."));
  const overlap = overlapQuestion(title);
  const members = memberList(path, title);
  const changes = watchSections(path, title);
  const details = h("div", { hidden: "" }, figures, h("div", { class: "columns" }, past.element, future.element));
  const questions = h("div", { class: "columns", hidden: "" },
    h("section", {}, h("h2", {}, "Overlap"), overlap.element,
      h("p", {}, h("a", { href: "#audience?" + new URLSearchParams({ all: title }) }, "Build an audience from this segment"))),
    h("section", {}, h("h2", {}, "Look up a user"), userQuestion(title)), members.element,
    h("section", {}, h("h2", {}, "Add users from a file"), h("small", {}, "The console cannot upload files. A developer can add the users of a CSV file with one command."),
      folded("the command that imports a file", "the role write",
        copyable("upload", "Add the users of users.csv. With --remove, the command removes them instead.", importCommand(title)).element)));
  /** @type {string[] | undefined} */
  let near;

  return {
    title,
    content: [absence, details, changes.element, questions],
    async refresh(signal) {
      /** @type {(what: string) => Promise<{points: Point[], warning?: string}>} */
      const read = (what) => get(`${path}/${what}`, { signal });
      const [{ points: ticks, warning }, { points: [now, inAWeek] }] = await Promise.all([read("history"), read(`forecast${live}&step=7d`)]);
      const step = (future.range().days * day) / forecastSteps;
      const { points: forecast } = await read(`forecast${live}&step=${step}&until=${now.at + (forecastSteps + 0.5) * step}`);

      details.hidden = questions.hidden = [now, ...ticks].every((p) => p.usersCount === 0);
      if (details.hidden) {
        near ??= await nearTitles(title, signal);
        return show(absence, h("p", { class: "notice warn" }, "No segment with users is titled ", named(title), ".", didYouMean(near.map(segmentLink))), warned(warning),
          h("p", { class: "faint" }, "A title must match exactly, including capital letters and spaces. ", h("a", { href: "#segments" }, "See all segments")));
      }
      show(absence, title === title.trim() ? [] : h("p", { class: "notice warn" }, "The title ", named(title), " begins or ends with a space."), warned(warning));

      const last = ticks.at(-1);
      const expiring = now.usersCount - inAWeek.usersCount;
      show(figures,
        figure("Users", now.usersCount.toLocaleString(), now.usersCount ? "" : "all members have expired or were removed"),
        figure(changeSince(ticks.map((p) => p.at)), last ? signed(now.usersCount - last.usersCount) : "–", last ? `${counted(last.usersCount, "user")} at that time${last.countedAt ? ", recorded late" : ""}` : "no earlier count yet"),
        figure("Expire within a week", expiring.toLocaleString(), `${percent(expiring, now.usersCount)}, unless renewed`),
        figure("Users in a week", inAWeek.usersCount.toLocaleString(), "if nobody is added or renewed"));

      // Of the ticks before the segment had users, only the last is of interest.
      const start = [...ticks, now].findIndex((p) => p.usersCount > 0) - 1;
      const before = ticks.filter((p, i) => i >= start && p.at < now.at && p.at >= now.at - past.range().days * day);
      const lack = last ? "No count was recorded in this period." : "No history yet. Headcount records the count regularly, normally once a day.";
      past.draw([...before, now], lack, (p) => (p === now ? "now" : p.countedAt ? "recorded late" : "recorded"));
      future.draw(forecast, "", (p) => (p === forecast[0] ? "now" : "forecast"));
    },
    close: () => [past, future, changes, overlap, members].forEach((part) => part.close()),
  };
}

/** @param {string} title */
function overlapQuestion(title) {
  const result = h("div", { role: "status" });
  let asking = new AbortController();

  /** @param {string} other */
  async function take(other) {
    noteAsked("other", other);
    asking.abort();
    const { signal } = (asking = new AbortController());
    show(result, h("p", { class: "faint" }, "Counting…"));
    const answer = await compare(title, other, signal).catch(failed);
    if (!signal.aborted) show(result, answer);
  }

  const field = titleField({ id: "other", label: "Other segment", action: "Compare", offers: (other) => other !== title, take });
  const before = lastAsked("other");
  if (before) take(before);
  return { element: h("div", {}, field.element, result), close: () => asking.abort() };
}

/** @type {(title: string, other: string, signal: AbortSignal) => Promise<import("./dom.js").Children>} */
async function compare(title, other, signal) {
  if (other === title) return h("p", { class: "notice warn" }, "Choose a segment other than this one.");
  /** @type {{segments: import("./names.js").Segment[], intersection: number, union: number, warning?: string}} */
  const o = await get(`segments/overlap${live}&` + new URLSearchParams([["titles", title], ["titles", other]]), { seconds: scanSeconds, signal });
  if (o.segments.some((s) => s.title === other && s.usersCount === 0)) {
    const near = await nearTitles(other, signal);
    return [h("p", { class: "notice warn" }, "No segment with users is titled ", named(other), ".", didYouMean(near.map(segmentLink))), ...warned(o.warning)];
  }
  return [
    h("p", {}, `${counted(o.intersection, "user")} in both, ${o.union.toLocaleString()} in at least one.`),
    table("Overlap", ["Segment", "Share that is in both", "Users"], o.segments.map((s) => [segmentLink(s.title), shareBar(o.intersection, s.usersCount), s.usersCount])),
  ];
}
