// Search by words. A node finds only the titles that contain a text as it stands. So the page asks for the titles that
// contain the rarest word of a search, and keeps those that also contain the other words.
import { get, parameter, send } from "./api.js";
import { h } from "./dom.js";

/** @typedef {import("./names.js").Segment} Segment */

/**
 * @typedef {object} Search
 * @property {string} typed
 * @property {string} asked the text that the node searches for
 * @property {boolean} byWords whether the page must filter what the node finds
 * @property {boolean} tooCommon whether the words are in too many titles, so that the search is for the text as typed
 */

const replyRowsMax = 1000; // the node's limit
const wordsComparedMax = 4;

// candidatesMax bounds the titles that the page reads for one search. It is the default of cluster.segments_max.
export const candidatesMax = 10_000;

/** @param {string} text is put into lower case as a node does it: letter by letter, and by way of upper case */
const folded = (text) => text.replace(/\P{ASCII}/gu, (letter) => {
  const upper = [...letter.toUpperCase()];
  return [...(upper.length === 1 ? upper[0] : letter).toLowerCase()][0];
}).toLowerCase();

/** @type {(text: string) => string[]} A word is a run of letters and digits. */
const wordsOf = (text) => text.match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];

/**
 * matcher returns a test of whether a text contains all words of a search, in any order and any case. A search with
 * fewer than two words keeps its punctuation, so that "c++" does not find every title with a c.
 * @param {string} typed
 */
export function matcher(typed) {
  const words = wordsOf(typed);
  const parts = (words.length < 2 ? [typed] : words).map(folded);
  return (/** @type {string} */ text) => {
    const lower = folded(text);
    return parts.every((part) => lower.includes(part));
  };
}

/**
 * spellsOut reports whether a title may stand for a typed text without the user's choice: each typed word is a whole word
 * of the title. A part of a word is not enough, since "unsubscribed" contains "subscribed".
 * @type {(title: string, typed: string) => boolean}
 */
export function spellsOut(title, typed) {
  const typedWords = wordsOf(folded(typed));
  const titleWords = wordsOf(folded(title));
  return typedWords.length > 0 && typedWords.every((word) => titleWords.includes(word));
}

/** @param {string} searched what the search looks at, such as "title" */
export const noMatch = (searched) => h("p", { class: "notice" }, `No ${searched} contains all that you typed. Check the spelling, or try fewer or shorter words.`);

/**
 * searchFor decides what to ask the node for.
 * @type {(typed: string, options: import("./api.js").Options) => Promise<Search>}
 */
export async function searchFor(typed, options) {
  const words = wordsOf(typed);
  if (words.length < 2) return { typed, asked: typed, byWords: false, tooCommon: false };
  let [rarest, fewest] = ["", Infinity];
  for (const word of [...new Set(words)].sort((a, b) => b.length - a.length).slice(0, wordsComparedMax)) {
    /** @type {{matches: number}} */
    const { matches } = await get("segments?" + new URLSearchParams({ search: word, figures: "false", limit: "1" }), options);
    if (matches < fewest) [rarest, fewest] = [word, matches];
  }
  const tooCommon = fewest > candidatesMax;
  return { typed, asked: tooCommon ? typed : rarest, byWords: !tooCommon, tooCommon };
}

/**
 * allMatches is a reply of GET /segments with every match of a search by words.
 * @template {{matches: number, sort: string, segments: Segment[]}} Page
 * @param {Search} search
 * @param {string} path with a query that lacks search, offset and limit
 * @param {import("./api.js").Options} options
 * @returns {Promise<Page & {requests: number}>}
 */
export async function allMatches({ typed, asked }, path, options) {
  const matches = matcher(typed);
  /** @type {Map<string, Segment>} By title, because a segment can move from one reply to the next. */
  const found = new Map();
  for (let requests = 1; ; requests++) {
    /** @type {Page} */
    const page = await get(`${path}${parameter("search", asked)}&offset=${(requests - 1) * replyRowsMax}&limit=${replyRowsMax}`, options);
    for (const segment of page.segments) if (matches(segment.title)) found.set(segment.title, segment);
    if (requests * replyRowsMax < page.matches) continue;
    const segments = page.sort === "match" ? closestFirst([...found.values()], typed) : [...found.values()];
    return { ...page, segments, matches: segments.length, requests };
  }
}

/**
 * closestFirst puts the titles that have the typed words whole before those that have them as parts of words. Within each group it has
 * the order of the node's sort=match, and the titles that have only the words of the text come last.
 * @type {(segments: Segment[], typed: string) => Segment[]}
 */
function closestFirst(segments, typed) {
  const text = folded(typed);
  /** @param {string} title */
  function distance(title) {
    const lower = folded(title);
    const ranks = [title === typed, lower === text, lower.startsWith(text), lower.includes(text), true];
    return ranks.indexOf(true) + (spellsOut(title, typed) ? 0 : ranks.length);
  }
  return segments.map((segment) => ({ segment, distance: distance(segment.title) }))
    .sort((a, b) => a.distance - b.distance || b.segment.usersCount - a.segment.usersCount)
    .map(({ segment }) => segment);
}

/**
 * matchesAsCSV returns the node's file of segments, with a row for each match of a search.
 * @type {(search: Search, path: string, options: import("./api.js").Options) => Promise<Blob>}
 */
export async function matchesAsCSV({ typed, asked, byWords }, path, options) {
  const { body } = await send(`${path}&format=csv${parameter("search", asked)}`, options);
  if (!byWords) return body;
  // A title has no line breaks, and three numbers follow it. Its quoting adds no letters or digits.
  const [header, ...rows] = (await body.text()).split(/(?<=\n)/);
  const matches = matcher(typed);
  const byteOrderMark = "\ufeff"; // which text() has dropped
  return new Blob([byteOrderMark, header, ...rows.filter((row) => matches(row.replace(/(,[^,]*){3}$/, "")))], { type: body.type });
}
