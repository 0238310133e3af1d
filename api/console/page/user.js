import { Failure, get, may } from "./api.js";
import { counted, failed, h, instant, named, question, segmentLink, table, warned } from "./dom.js";
import { expiry, heldAbout, never } from "./held.js";
import { isName } from "./names.js";
import { savedLink } from "./saved.js";

/** @typedef {{ID: string, segments: {title: string, expiredSegment: number}[], suppressedUntil?: number}} User */

/** @returns {import("./main.js").View} */
export const userView = () => ({ title: "Look up a user", content: [h("div", { class: "narrow" }, userQuestion())] });

/** @type {(IDs: string[]) => Promise<User[]>} */
const lookUp = async (IDs) => (await get("users/lookup", { question: { IDs } })).users;

/**
 * userQuestion lists a user's segments, and says whether title is among them. Without a title, it adds the saved
 * audiences. The ID stays out of URLs, and so out of the browser's history and the logs of proxies.
 * @param {string} [title]
 */
export function userQuestion(title) {
  return question("User ID", "Look up", { id: "user-id", autocapitalize: "off" }, async (typed) => {
    const bare = typed.trim();
    if (!isName(typed) && !isName(bare)) throw new Failure("A user ID has at most 128 bytes (about 128 plain letters), and no tabs or other control characters", 400);
    const [user] = await lookUp([isName(typed) ? typed : bare]); // a cell of a spreadsheet comes with a tab
    const notes = typed === bare ? [] : [h("p", { class: "notice warn" }, "What you typed begins or ends with a space. A space is part of an ID.")];
    const held = !title && may("members") ? [heldAbout(user.ID)] : [];
    if (typed === bare && user.segments.length > 0) return [...(await describe(user, title)), ...held];

    // The space may as well be in what was stored. Those users are on other shards, which need not be up.
    const variants = [bare, " " + bare, bare + " "].filter((id) => id !== user.ID && isName(id));
    const others = variants.length ? (await lookUp(variants).catch(() => [])).filter((u) => u.segments.length > 0) : [];
    if (others.length > 0 && typed === bare) notes.push(h("p", { class: "notice warn" }, "This ID is stored with a space before or after it, which makes it another user."));
    const found = await Promise.all([describe(user, title), ...others.map((u) => describe(u, title, u.ID === bare ? "Without a space, " : "With a space, "))]);
    return [...notes, ...found.flat(), ...held];
  });
}

/** @type {(user: User, title?: string, lead?: string) => Promise<HTMLElement[]>} */
async function describe({ ID, segments, suppressedUntil }, title, lead = "") {
  if (suppressedUntil) return [h("p", {}, named(ID), ` was erased, and cannot be added to a segment ${suppressedUntil === never ? "again" : "until " + instant(suppressedUntil)}.`)];
  if (segments.length === 0) return [h("p", {}, named(ID), " is in no segment.", title ? [] : " Memberships that have expired are not counted.")];
  const here = !title ? "" : segments.some((s) => s.title === title) ? ", including this one" : ", but not in this one";
  return [
    h("p", {}, lead, named(ID), ` is in ${counted(segments.length, "segment")}${here}.`),
    table("The user's segments", ["Segment", "Membership expires"], segments.map((s) => [segmentLink(s.title), expiry(s.expiredSegment)])),
    ...(title ? [] : await audiencesOf(ID).catch((error) => [failed(error, "The saved audiences are not available.")])),
  ];
}

/** @param {string} ID */
async function audiencesOf(ID) {
  /** @type {{audiences: string[], warning?: string}} */
  const { audiences, warning } = await get("users/lookup/audiences", { question: { ID } });
  const rows = audiences.map((name) => [savedLink(name)]);
  if (rows.length > 0) return [table("The user's saved audiences", ["Saved audience"], rows), ...warned(warning)];
  return warning ? warned(warning) : [h("small", {}, "This user is in no saved audience.")];
}
