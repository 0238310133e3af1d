// What the views of saved audiences share.
import { Failure, get, hasStatus, send } from "./api.js";
import { counted, h, nameClass, named } from "./dom.js";
import { withPrecedence } from "./expression.js";
import { isName } from "./names.js";

/** @typedef {{name: string, q: string, description?: string, updatedAt: number}} Definition */
/** @typedef {Definition & {tag: string}} Version A definition with its entity tag. */
/** @typedef {{usersCount: number, asOf: number, emptySegments?: string[], warning?: string}} Count */
/** @typedef {import("./chart.js").Plotted & {emptySegments?: string[]}} Tick */

const descriptionBytesMax = 1024;
const oldSeconds = 300; // a count is normally renewed within a minute

/** @param {string} name The path of the API is also the fragment of the audience's page. */
export const pathOf = (name) => "audiences/" + encodeURIComponent(name);

/** @param {string} name */
export const savedLink = (name) => h("a", { class: nameClass(name), href: "#" + pathOf(name) }, name);

/** @param {string} description is refused here, because a node would explain it in terms of the request's body */
export function checkDescription(description) {
  const { read } = new TextEncoder().encodeInto(description, new Uint8Array(descriptionBytesMax));
  if (read < description.length) throw new Failure(`The description is too long. Shorten it by ${counted([...description.slice(read)].length, "character")}`, 400);
}

/** @param {string} name is refused here, because a browser would take dots for a step to another path */
export function checkName(name) {
  if (!isName(name) || /^\.\.?$/.test(name)) throw new Failure("A name has at most 128 bytes (about 128 plain letters) and no tabs or other control characters. It cannot be empty, “.” or “..”", 400);
}

/**
 * versionOf returns undefined if no audience has the name.
 * @type {(name: string, query: string, signal?: AbortSignal) => Promise<Version | undefined>}
 */
export async function versionOf(name, query, signal) {
  checkName(name);
  try {
    const { body, headers } = await send(pathOf(name) + query, { signal });
    return { ...JSON.parse(await body.text()), tag: headers.get("ETag") ?? '""' };
  } catch (error) {
    if (hasStatus(error, 404)) return undefined;
    throw error;
  }
}

/**
 * ticksOf returns a history with its gaps, oldest first.
 * @type {(name: string, signal: AbortSignal) => Promise<Tick[]>}
 */
export async function ticksOf(name, signal) {
  /** @type {{points: Tick[], gaps: number[]}} */
  const { points, gaps } = await get(pathOf(name) + "/history", { signal });
  return [...points, ...gaps.map((at) => ({ at, usersCount: null }))].sort((a, b) => a.at - b.at);
}

/** @param {number} asOf seconds since 1970 */
export function age(asOf) {
  const seconds = Math.max(0, Math.floor(Date.now() / 1000 - asOf));
  const [size, unit] = seconds < 120 ? [1, "second"] : seconds < 7200 ? [60, "minute"] : [3600, "hour"];
  return h("span", { class: seconds > oldSeconds ? "warn" : "faint" }, counted(Math.floor(seconds / size), unit) + " ago");
}

/** @type {(titles: string[], most: number) => import("./dom.js").Child[]} */
export const someTitles = (titles, most) =>
  [...titles.slice(0, most).flatMap((title, i) => [i ? ", " : "", named(title)]), titles.length > most ? ` and ${titles.length - most} more` : ""];

/** @param {Definition} definition */
export function described({ q, description }) {
  const reading = withPrecedence(q);
  return [
    h("p", { class: "definition" }, h("code", {}, q)),
    ...(reading === q ? [] : [h("p", { class: "definition" }, "AND is applied before OR, so this means: ", reading)]),
    ...(description ? [h("p", { class: "definition faint" }, description)] : []),
  ];
}
