import { get, hasStatus, live, mayCurate, scanSeconds } from "./api.js";
import { titleField } from "./combobox.js";
import { copyable, countCommand, exportCommand, folded } from "./commands.js";
import { dayIn, dayName, endAhead, lastDay } from "./days.js";
import { failed, h, named, segmentLink, show, table, warned } from "./dom.js";
import { audienceOf, category, expressionOf, groups, labelOf, prefixOf, stateOf } from "./expression.js";
import { figure, shareBar } from "./figures.js";
import { gate } from "./gate.js";
import { memberList } from "./members.js";
import { didYouMean, nearTitles } from "./names.js";
import { sampleEditor } from "./sample.js";
import { dropError, saveForm } from "./saved-forms.js";

/** @typedef {import("./expression.js").Group} Group */
/** @typedef {{usersCount: number, emptySegments: string[], warning?: string, segments?: import("./names.js").Segment[]}} Counted */

const labels = { all: "In all of", any: "In any of", none: "In none of" };
const rankingRows = 10;
const suggestionsMax = 3; // titles for which near ones are sought

/**
 * @param {URLSearchParams} state
 * @param {import("./main.js").Changed} changed
 * @returns {import("./main.js").View}
 */
export function audienceView(state, changed) {
  const audience = audienceOf(state);
  const update = () => changed(stateOf(audience));

  // Each answer costs a scan, so it is kept until the user asks for a new count.
  /** @type {Map<string, Counted & {at: Date}>} */
  const answers = new Map();

  const editors = groups.map((group) => groupEditor(group, audience[group], update, settle));
  const sample = sampleEditor(audience, update, settle);
  const day = h("input", { id: "day", type: "date", min: dayIn(0), max: lastDay, value: audience.day || dayIn(7), onchange: chooseDay });
  const hint = h("p", { class: "notice" });
  const [now, later] = [h("div", { id: "count-now", role: "status" }), h("div", { id: "count-later", role: "status" })];
  const problem = h("div", { role: "alert" });
  const unknown = h("div", { id: "without-members", role: "status" });
  const ranking = h("div", { id: "ranking" });
  const link = copyable("link", "Link to this audience");
  const curl = copyable("curl", "Count it now, from a shell");
  const exported = copyable("export", "Export its users from PostgreSQL");
  const members = memberList("audience", "audience");
  const saving = mayCurate() ? saveForm(state.get("name") ?? "", () => expressionOf(audience)) : h("small", {}, "You may not save audiences. Ask your administrator for the role curate.");
  const results = h("div", { hidden: "" },
    h("div", { class: "figures" }, now, later,
      h("div", { class: "toolbar" }, h("label", {}, "Forecast for", day), h("button", { id: "again", onclick: countAgain }, "Count again"))),
    problem, unknown,
    h("div", { class: "columns" },
      h("section", {}, h("h2", {}, "Save"), saving), members.element,
      h("section", {}, h("h2", {}, "These users are also in"), ranking),
      h("section", {}, h("h2", {}, "Share"), link.element,
        folded("commands that count and export", "the role read, and for the export also monitor", curl.element, exported.element,
          h("small", {}, "For the export, set ", h("code", {}, "HEADCOUNT_POSTGRES_URL"), " to the database’s URL.")))));

  const gated = gate(results);

  // settle lets the audience be used only while the chips are all that the screen says about it.
  function settle() {
    const reason = [...editors, sample].map((e) => e.unsettled()).find(Boolean) ?? "";
    gated.shutFor(results.hidden ? "" : reason);
    members.about(reason ? "" : expressionOf(audience));
  }

  function chooseDay() {
    audience.day = day.value;
    update();
  }

  function countAgain() {
    answers.clear();
    update();
  }

  /** @type {(path: string, q: string, signal: AbortSignal) => Promise<Counted & {at: Date}>} */
  async function scan(path, q, signal) {
    const key = path + " " + q;
    const answer = answers.get(key) ?? { ...(await get(path, { question: { q }, seconds: scanSeconds, signal })), at: new Date() };
    answers.set(key, answer);
    return answer;
  }

  /**
   * count asks one question after the other, the most wanted first, because a node runs few scans at once.
   * @param {string} q
   * @param {AbortSignal} signal
   */
  async function count(q, signal) {
    const end = endAhead(day.value);
    const onDay = day.value ? "On " + dayName(day.value) : "On another day";
    const waiting = new Map([[now, "Users now"], [later, onDay]]);
    for (const [element, label] of waiting) show(element, figure(label, "…"));
    ranking.ariaBusy = "true";
    try {
      const present = await scan("audience/count" + live, q, signal);
      show(now, figure("Users now", present.usersCount.toLocaleString(), `exact, as of ${present.at.toLocaleTimeString()}`));
      waiting.delete(now);
      pointOut(present, signal);

      if (end) {
        const { usersCount } = await scan(`audience/count${live}&at=${end}`, q, signal);
        show(later, figure(onDay, usersCount.toLocaleString(), "at the end of that day, if nobody is added or renewed"));
      } else show(later, figure(onDay, "–", "choose today or a later day"));
      waiting.delete(later);

      show(ranking, rankingTable(present.usersCount ? await scan(`audience/segments${live}&limit=${rankingRows}`, q, signal) : present));
    } catch (error) {
      if (signal.aborted || hasStatus(error, 401)) throw error;
      for (const [element, label] of waiting) show(element, figure(label, "–", "not counted"));
      show(ranking, h("p", { class: "faint" }, "Not counted."));
      show(problem, failed(error));
    }
    ranking.ariaBusy = null;
  }

  /** @type {(counted: Counted, signal: AbortSignal) => Promise<void>} */
  async function pointOut({ emptySegments: titles, warning }, signal) {
    const isCategory = (/** @type {string} */ label) => groups.some((group) => audience[group].some((item) => item !== label && labelOf(item) === label));
    const notes = titles.map((title) => h("p", { class: "notice warn" }, "No segment with users ",
      isCategory(title) ? ["begins with ", named(title.slice(0, -1))] : ["is titled ", named(title)], "."));
    unknown.replaceChildren(...notes, ...warned(warning));
    for (const [i, title] of titles.slice(0, suggestionsMax).entries()) {
      if (isCategory(title)) continue;
      const near = await nearTitles(title, signal).catch(() => []); // the note stands without them
      const choice = (/** @type {string} */ meant) => h("button", { class: "link name", onclick: () => editors.forEach((e) => e.replace(title, meant)) }, meant);
      notes[i].append(...didYouMean(near.map(choice)));
    }
  }

  return {
    title: "Audience",
    content: [h("div", { class: "groups" }, editors.map((e) => e.element)),
      h("small", { class: "about-groups" }, "End a text with * to add all segments that begin with it, as in ", named("intent:auto:*"), "."), sample.element, hint, gated.element],
    expensive: true,
    close: members.close,
    async refresh(signal) {
      const q = expressionOf(audience);
      for (const key of answers.keys()) if (key.slice(key.indexOf(" ") + 1) !== q) answers.delete(key);
      [hint.hidden, results.hidden] = [!!q, !q];
      show(hint, audience.none.length ? "“In none of” only leaves users out. Add a segment to “In all of” or “In any of” as well." : "Add a segment to count the users who match.");
      show(problem);
      show(unknown);
      dropError(saving);
      link.set(`${location.origin}${location.pathname}#audience?${stateOf(audience)}`);
      const end = audience.day ? endAhead(day.value) : undefined;
      if (end) curl.set(countCommand(q, end), `Count it at the end of ${dayName(day.value)}, from a shell`);
      else curl.set(countCommand(q));
      exported.set(exportCommand(q));
      settle();
      if (q) await count(q, signal);
    },
  };
}

/**
 * groupEditor changes the titles of a group in place, and then calls update.
 * @param {Group} group
 * @param {string[]} titles
 * @param {() => void} update
 * @param {() => void} edited is called when the text of its field has changed
 */
function groupEditor(group, titles, update, edited) {
  const chips = h("ul", { class: "chips", "aria-label": labels[group] });
  const field = titleField({ id: group, label: labels[group], action: "Add", offers: (title) => !titles.includes(title), take, edited, meaning });
  const element = h("div", { class: "group" }, field.element, chips);

  /** @param {string} title may come late, when the user is typing into another field */
  function take(title) {
    set([...titles, title], element.contains(document.activeElement));
  }

  function draw() {
    chips.replaceChildren(...titles.map((title) => h("li", {}, prefixOf(title) === undefined ? segmentLink(title) : categoryChip(title),
      h("button", { "aria-label": "Remove " + labelOf(title), onclick: () => set(titles.filter((t) => t !== title)) }, "×"))));
  }

  /**
   * @param {string[]} wanted
   * @param {boolean} [focus] whether the field gets the focus
   */
  function set(wanted, focus = true) {
    titles.splice(0, titles.length, ...new Set(wanted));
    draw();
    if (focus) field.focus();
    update();
  }

  draw();
  return {
    element,
    /** unsettled says why the chips are not all of the group, or returns "". */
    unsettled() {
      if (field.hasText()) return `The text in “${labels[group]}” is not added yet. To save or download, first press Add or clear the field.`;
      return field.isCompleting() ? `Adding the title to “${labels[group]}”…` : "";
    },
    /** @type {(title: string, meant: string) => void} */
    replace(title, meant) {
      if (titles.includes(title)) set(titles.map((t) => (t === title ? meant : t)));
    },
  };
}

/** @type {(typed: string) => string | undefined} */
const meaning = (typed) => (typed.endsWith("*") ? category(typed.slice(0, -1)) : undefined);

/** @param {string} item */
const categoryChip = (item) => h("span", { class: "category" }, h("span", { class: "name" }, labelOf(item)), " ", h("small", {}, "category"));

/** @param {Counted} counted */
function rankingTable({ usersCount, segments = [] }) {
  if (segments.length === 0) return h("p", { class: "faint" }, usersCount ? "No other segment." : "The audience has no users.");
  return table("The audience’s other segments", ["Segment", "Share of the audience", "Users"],
    segments.map((s) => [segmentLink(s.title), shareBar(s.usersCount, usersCount), s.usersCount]));
}
