import { send, warningIn } from "./api.js";
import { counted, h, named, warned } from "./dom.js";
import { listing } from "./listing.js";

const examples = 10;

/**
 * memberList shows some users of a segment or an audience, and downloads all.
 * @param {string} path what "/users" follows
 * @param {string} name of the file, without its ending
 */
export function memberList(path, name) {
  let q = "";

  /** @param {import("./api.js").Options} options */
  async function some(options) {
    const { body, headers } = await send(`${path}/users?limit=${examples}`, options);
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
    path: (format) => `${path}/users?format=${format}`,
    question: () => (path === "audience" ? { q } : undefined),
    expression: () => q,
    remarks: (headers) => doubts(headers, warningIn(headers)),
  });

  return {
    element: h("section", { id: "members" }, h("h2", {}, "Members"), list.elements),
    /** @param {string} expression the audience's present one; what was listed for another is dropped */
    about(expression) {
      if (expression !== q) list.drop();
      q = expression;
    },
    close: list.drop,
  };
}

/** @type {(headers: Headers, warning?: string) => HTMLElement[]} */
function doubts(headers, warning) {
  const seconds = Math.ceil(Number(headers.get("Headcount-Copy-Age")));
  const copy = headers.has("Headcount-Copy-Differs") ? warned("this list may lack members, because the database that it comes from (PostgreSQL) does not agree with the live counts. Tell your administrator")
    : seconds ? [h("p", { class: "faint" }, `Users who were added in the last ${counted(seconds, "second")} may be missing from this list.`)] : [];
  return [...warned(warning), ...copy];
}
