import { send } from "./api.js";
import { failed, h, instant, named, saveFile, table } from "./dom.js";

/**
 * @typedef {object} Stored what PostgreSQL has about a user
 * @property {{segment: string, expiredSegment: number, expired: boolean, updatedAt: number}[]} rows
 * @property {{time: number, op: string, segment?: string, expiredSegment?: number, sqlstate: string}[]} quarantine
 * @property {{time: number, segment: string, change: string, reason?: string}[]} events
 * @property {{segment?: string, due?: number}[]} timers
 * @property {{segment?: string, expiredSegment?: number}[]} drafts
 * @property {{until?: number}[]} suppressions
 */
/** @typedef {import("./user.js").User & {time: number, postgres: Stored | null}} Held */

// never is the expiry that replies give for a permanent membership.
export const never = 253402300799;

const rowsShown = 100;

// heldSeconds is longer than a node takes to search PostgreSQL and send a large reply.
const heldSeconds = 120;

/**
 * heldAbout answers an access request. It asks only on demand, because each request is audited.
 * @param {string} ID
 */
export function heldAbout(ID) {
  const result = h("div");
  let asked = 0;
  async function onclick() {
    const mine = ++asked;
    result.replaceChildren("Searching…");
    const found = await search(ID).catch((error) => [failed(error)]);
    if (mine === asked) result.replaceChildren(...found);
  }
  return h("section", { id: "held" }, h("h2", {}, "Access request"),
    h("p", {}, "Headcount may hold more about ", named(ID), ", such as expired memberships and events."),
    h("button", { type: "button", name: "held", onclick }, "Show everything"), result);
}

/** @param {string} ID */
async function search(ID) {
  const { body } = await send("users/lookup/all", { question: { ID }, seconds: heldSeconds });
  /** @type {Held} */
  const held = JSON.parse(await body.text());
  const until = held.suppressedUntil;
  return [
    h("p", {}, `This is everything as of ${instant(held.time)}. The user is ${!until ? "not suppressed" : until === never ? "suppressed permanently" : "suppressed until " + instant(until)}.`),
    h("button", { type: "button", name: "save", onclick: () => saveFile("access-request.json", body) }, "Download as JSON"),
    ...part("Memberships", ["Segment", "Expires"], held.segments, (s) => [named(s.title), expiry(s.expiredSegment)]),
    ...(held.postgres ? storedParts(held.postgres) : [h("p", {}, "The cluster copies nothing to PostgreSQL.")]),
  ];
}

/** @param {Stored} stored */
const storedParts = ({ rows, quarantine, events, timers, drafts, suppressions }) => [
  part("Rows in PostgreSQL", ["Segment", "Expiry", "Written"], rows, (r) => [named(r.segment), (r.expired ? "expired " : "") + expiry(r.expiredSegment), instant(r.updatedAt)]),
  part("Writes in quarantine", ["Write", "When", "SQLSTATE"], quarantine.toReversed(),
    (w) => [[w.op + " ", titleIfAny(w.segment), w.expiredSegment ? ", expiry " + expiry(w.expiredSegment) : ""], instant(w.time), w.sqlstate]),
  part("Events in the feed", ["Segment", "Event", "When"], events.toReversed(), (e) => [named(e.segment), e.change + (e.reason ? ` (${e.reason})` : ""), instant(e.time)]),
  part("Expiry timers of the feed", ["Segment", "Due"], timers, (t) => [titleIfAny(t.segment), t.due ? expiry(t.due) : ""]),
  part("Entries in unfinished imports", ["Segment", "Expiry"], drafts, (d) => [titleIfAny(d.segment), d.expiredSegment ? expiry(d.expiredSegment) : "removed"]),
  part("Suppressions in PostgreSQL", ["Ends"], suppressions, (s) => [s.until ? expiry(s.until) : "lifted"]),
].flat();

/**
 * part names a kind of data even if none is held, and shows its first items.
 * @template T
 * @param {string} name
 * @param {string[]} headings
 * @param {T[]} items
 * @param {(item: T) => import("./dom.js").Cell[]} cells
 */
function part(name, headings, items, cells) {
  const heading = h("h3", {}, `${name}: ${items.length > 0 ? items.length.toLocaleString() : "none"}`);
  if (items.length === 0) return [heading];
  const more = items.length > rowsShown ? [h("p", { class: "faint" }, `${rowsShown} are shown. The download has all.`)] : [];
  return [heading, table(name, headings, items.slice(0, rowsShown).map(cells)), ...more];
}

/** @param {number} seconds since 1970; instant would take 0 for never */
export const expiry = (seconds) => (seconds === never ? "never" : instant(Math.max(seconds, 1)));

/** @param {string} [title] */
const titleIfAny = (title) => (title ? named(title) : "");
