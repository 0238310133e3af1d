import { get } from "./api.js";
import { h, instant, named, table } from "./dom.js";
import { listing } from "./listing.js";

/** @typedef {{time: number, ID: string, change: string, reason?: string}} Change */

const latest = 100;

/** @type {(name: string, choices: Record<string, string | number>) => HTMLSelectElement} */
const select = (name, choices) => h("select", { name }, Object.entries(choices).map(([text, value]) => h("option", { value }, text)));

/**
 * eventList shows the latest events of a watched segment, and downloads all that are chosen.
 * @param {string} title
 */
export function eventList(title) {
  const kind = select("kind", { "All": "", "Entered": "entered", "Left": "left" });
  const period = select("period", { "Any time": "", "Last hour": 3600, "Last 24 hours": 86400 });

  function path() {
    const query = new URLSearchParams({ segment: title });
    if (kind.value) query.set("change", kind.value);
    if (period.value) query.set("since", `${Math.floor(Date.now() / 1000) - Number(period.value)}`);
    return "changes?" + query;
  }

  /** @param {import("./api.js").Options} options */
  async function some(options) {
    const newest = path() + "&order=newest";
    /** @type {Change[]} */
    const changes = [];
    let [more, after] = [true, ""];
    // A request searches for only a few seconds, so a page may be short or empty although there are older events.
    while (more && changes.length < latest) {
      /** @type {{changes: Change[], next: string, more: boolean}} */
      const page = await get(`${newest}&limit=${latest - changes.length}${after}`, options);
      changes.push(...page.changes);
      [more, after] = [page.more, "&after=" + encodeURIComponent(page.next)];
    }
    if (changes.length === 0) return h("p", {}, "There are no such events.");
    const rows = changes.map((c) => [named(c.ID), c.change, c.reason ?? "", instant(c.time)]);
    return [table("Latest events", ["User", "Event", "Why", "When"], rows), h("p", { class: "faint" }, more ? `These are the latest ${latest}.` : "There are no other events.")];
  }

  const list = listing({
    noun: "events",
    label: "Show the latest",
    some,
    name: title + " events",
    path: (format) => `${path()}&format=${format}`,
    remarks: () => h("p", { class: "faint" }, "This is not a list of members: a user who entered may have left since."),
  });

  return {
    element: h("section", { id: "events", hidden: "" }, h("h2", {}, "Who entered and left"),
      h("div", { class: "toolbar", onchange: () => list.drop() }, h("label", {}, "Events", kind), h("label", {}, "Period", period)), list.elements),
    drop: list.drop,
  };
}
