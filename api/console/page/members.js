import { Failure, may, send, warningIn } from "./api.js";
import { dayIn, endAhead, lastDay } from "./days.js";
import { h, named, warned } from "./dom.js";
import { listing } from "./listing.js";

const examples = 10;

/**
 * memberList shows some users of a segment or an audience, and downloads all. It asks for an audience by the expression
 * that is on the screen, and never by a name, which may stand for another expression by now.
 * @param {string} path what "/users" follows
 * @param {string} name of the file, without its ending
 * @param {(signal: AbortSignal) => Promise<unknown>} [check] precedes each request, and calls about if the screen is outdated
 */
export function memberList(path, name, check) {
  let q = "";

  const day = h("input", { name: "day", type: "date", min: dayIn(0), max: lastDay, oninput: () => list.drop("The day has changed.") });

  // later continues the query. A day that is half typed must not list everybody.
  function later() {
    if (day.value === "" && !day.validity.badInput) return "";
    const end = endAhead(day.value);
    if (!end) throw new Failure("Choose today or a later day, or clear the field", 400);
    return `&at=${end}`;
  }

  /** @type {import("./listing.js").Read} */
  async function some(options, consent) {
    const { body, headers } = await send(`${path}/users?limit=${examples}${later()}${consent}`, options);
    /** @type {{users: {ID: string}[], next: string | null, warning?: string}} */
    const { users, next, warning } = JSON.parse(await body.text());
    options.signal?.throwIfAborted();
    const which = next ? "These are the first ten in the order of their IDs, not a random sample." : users.length ? "There are no other members." : "There are no members.";
    return [h("ul", { class: "examples", "aria-label": "Members" }, users.map((u) => h("li", {}, named(u.ID)))), h("p", { class: "faint" }, which), ...doubts(headers, warning)];
  }

  const list = listing({
    noun: "members",
    label: "Show ten examples",
    some,
    name,
    path: (format) => `${path}/users?format=${format}${later()}`,
    question: () => (path === "audience" ? { q } : undefined),
    check,
    remarks: (headers) => doubts(headers, warningIn(headers)),
  });

  return {
    element: h("section", { id: "members" }, h("h2", {}, "Members"),
      may("members") ? h("label", { class: "day" }, "Only those who are still members on (optional)", day) : [], list.elements),
    /** @param {string} expression the one on the screen, or "" while there is none; what was listed for another is dropped */
    about(expression) {
      if (expression !== q) list.drop("The audience has changed.");
      q = expression;
    },
    close: list.drop,
  };
}

/**
 * doubts repeats what the user has accepted in order to get a list.
 * @type {(headers: Headers, warning?: string) => HTMLElement[]}
 */
const doubts = (headers, warning) => [...warned(warning), ...warned(headers.has("Headcount-Copy-Differs") ? "this list may lack members" : undefined)];
