// Titles and user IDs: what makes one valid, and how titles are found.
import { get } from "./api.js";
import { allMatches, matcher, searchFor } from "./search.js";

/** @typedef {{title: string, usersCount: number}} Segment */

const nameBytesMax = 128;

/** @param {string} text is cut down to what a name can hold */
export function searchable(text) {
  const printable = text.replace(/\p{Cc}/gu, "");
  return printable.slice(0, new TextEncoder().encodeInto(printable, new Uint8Array(nameBytesMax)).read);
}

/** @param {string} text */
export const isName = (text) => text !== "" && searchable(text) === text;

/**
 * titlesWith returns the segments whose titles contain a text, the best match first.
 * @param {string} text
 * @param {number} limit
 * @param {AbortSignal} signal
 * @returns {Promise<Segment[]>}
 */
async function titlesWith(text, limit, signal) {
  const query = new URLSearchParams({ search: searchable(text.trim()), sort: "match", figures: "false", limit: `${limit}` });
  return (await get("segments?" + query, { signal })).segments;
}

/**
 * completions returns the segments whose titles contain a text or its words, the best match first. If there may be further ones,
 * all is false.
 * @type {(text: string, limit: number, signal: AbortSignal) => Promise<{segments: Segment[], all: boolean}>}
 */
export async function completions(text, limit, signal) {
  const literal = await titlesWith(text, limit, signal);
  if (literal.length === limit) return { segments: literal, all: false };
  const search = await searchFor(searchable(text.trim()), { signal });
  if (!search.byWords) return { segments: literal, all: !search.tooCommon };
  const { segments } = await allMatches(search, "segments?sort=match&figures=false", { signal });
  return { segments: segments.slice(0, limit), all: segments.length <= limit };
}

/**
 * nearTitles returns up to three titles that may have been meant. The node searches only for parts of titles, but a
 * typing error mostly leaves one half intact, or else the first two letters.
 * @param {string} title
 * @param {AbortSignal} signal
 */
export async function nearTitles(title, signal) {
  const wanted = title.trim().toLowerCase();
  const letters = [...wanted];
  const half = Math.ceil(letters.length / 2);
  const parts = new Set([letters.slice(0, half), letters.slice(half), letters.slice(0, 2)].map((part) => part.join("")));
  parts.delete("");
  const found = await Promise.all([...parts].map((part) => titlesWith(part, 200, signal)));
  const byWords = wanted ? (await completions(wanted, 200, signal)).segments : [];
  const hasWords = matcher(wanted);
  return [...new Set([...found.flat(), ...byWords].map((s) => s.title))]
    .map((other) => ({ other, edits: distance(letters, [...other.toLowerCase()]) }))
    .filter(({ other, edits }) => other !== title && (edits <= Math.min(2, half) || hasWords(other)))
    .sort((a, b) => a.edits - b.edits)
    .slice(0, 3)
    .map(({ other }) => other);
}

/**
 * distance is the Levenshtein distance.
 * @param {string[]} a
 * @param {string[]} b
 */
function distance(a, b) {
  let above = Array.from({ length: b.length + 1 }, (_, j) => j);
  a.forEach((letter, i) => {
    const row = [i + 1];
    b.forEach((other, j) => row.push(Math.min(row[j] + 1, above[j + 1] + 1, above[j] + (letter === other ? 0 : 1))));
    above = row;
  });
  return above[b.length];
}

/** @param {Node[]} choices */
export const didYouMean = (choices) => (choices.length ? [" Did you mean ", ...choices.flatMap((c, i) => (i ? [" or ", c] : [c])), "?"] : []);
