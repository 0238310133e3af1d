// An audience that excludes a segment without members excludes nobody, so the console asks before it saves or downloads one.
import { get } from "./api.js";
import { h, named } from "./dom.js";
import { excludedIn } from "./expression.js";

/**
 * emptyExclusions returns the titles that an expression excludes, and that have no members now.
 * @type {(q: string, signal?: AbortSignal) => Promise<string[]>}
 */
export async function emptyExclusions(q, signal) {
  const empty = [];
  for (const title of excludedIn(q)) {
    /** @type {import("./names.js").Segment[]} */
    const [first] = await get("segments/count?" + new URLSearchParams({ prefix: title, limit: "1" }), { signal });
    if (first?.title !== title) empty.push(title);
  }
  return empty;
}

/**
 * confirmation names such titles, and has a button that goes on.
 * @param {string[]} titles
 * @param {string} lead what has not been done, as a sentence
 * @param {string} action the button's text
 * @param {() => void} goOn
 */
export const confirmation = (titles, lead, action, goOn) => h("div", { class: "notice warn" },
  h("p", {}, lead, " This audience excludes ", titles.flatMap((title, i) => (i ? [" and ", named(title)] : [named(title)])),
    `, which ${titles.length > 1 ? "have" : "has"} no members. Check the spelling: with a wrong title, the people whom you meant to leave out are still in the audience.`),
  h("p", {}, h("button", { type: "button", name: "confirm", onclick: goOn }, action)));
