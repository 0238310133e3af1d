import { connection, hasStatus, Outage } from "./api.js";
import { lastAsked, noteAsked } from "./place.js";

/** @typedef {Node | string} Child */
/** @typedef {Child | Child[]} Children */
/** @typedef {Children | number} Cell A number is formatted, and aligned to the right. */
/** @typedef {Record<string, string | number | ((event: any) => unknown)>} Attributes A function is a handler, such as onclick. */

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {Children[]} children
 */
function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name.replace(/^on/, ""), value);
    else element.setAttribute(name, `${value}`);
  }
  element.append(...children.flat());
  return element;
}

/**
 * h makes an element. Children that are no elements become text, never markup.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {Children[]} children
 */
export const h = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);

/**
 * svg is h for the elements of a drawing. The page's policy forbids style attributes, so sizes that come
 * from data are drawn with these.
 * @param {keyof SVGElementTagNameMap} tag
 * @param {Attributes} [attributes]
 * @param {Children[]} children
 */
export const svg = (tag, attributes = {}, ...children) => fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/**
 * keyOf says what a child stands for, wherever it is among its siblings: its data-key, or for a row its first link.
 * @param {Node} node
 */
function keyOf(node) {
  if (node instanceof HTMLTableRowElement) return node.querySelector("a")?.href;
  return node instanceof HTMLElement ? node.dataset.key : undefined;
}

/**
 * show gives an element these children, which have no handlers. It changes only what differs, so that
 * a refresh keeps the focus, the selection, what is unfolded, and a screen reader's place. Children with a key are
 * moved, and the others are compared by position.
 * @param {Node} element
 * @param {Children[]} children
 */
export function show(element, ...children) {
  const wanted = [...h("div", {}, ...children).childNodes];
  const focused = document.activeElement;
  wanted.forEach((child, i) => {
    const key = keyOf(child);
    const same = key && ([...element.childNodes].slice(i).find((node) => keyOf(node) === key) ?? child);
    if (same && same !== element.childNodes[i]) element.insertBefore(same, element.childNodes[i] ?? null);
    const old = element.childNodes[i];
    if (old instanceof HTMLDetailsElement && child instanceof HTMLDetailsElement) child.open = old.open;
    if (!old) element.appendChild(child);
    else if (!old.cloneNode().isEqualNode(child.cloneNode())) old.replaceWith(child);
    else if (!old.isEqualNode(child)) show(old, ...child.childNodes);
  });
  while (element.childNodes.length > wanted.length) element.lastChild?.remove();
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true }); // a move takes it away
}

/**
 * @param {Cell | undefined} value
 * @returns {Attributes}
 */
const cellClass = (value) => (typeof value === "number" ? { class: "number" } : {});

/** @param {Cell[]} cells */
export const row = (cells) => h("tr", {}, cells.map((c) => h("td", cellClass(c), typeof c === "number" ? c.toLocaleString() : c)));

/**
 * @param {string} name
 * @param {string[]} headings
 * @param {Cell[][]} rows
 */
export function table(name, headings, rows) {
  const head = h("tr", {}, headings.map((text, i) => h("th", cellClass(rows.find((cells) => cells[i] !== "")?.[i]), text)));
  return h("div", { class: "table", role: "region", "aria-label": name, tabindex: 0 },
    h("table", {}, h("thead", {}, head), h("tbody", {}, rows.map(row))));
}

/**
 * question is a form with one field, and below it what answer makes of its value. It asks again when the user comes back to the view.
 * @param {string} label
 * @param {string} action
 * @param {Attributes & {id: string}} attributes
 * @param {(value: string) => Promise<Children>} answer
 */
export function question(label, action, attributes, answer) {
  const input = h("input", { required: "", autocomplete: "off", spellcheck: "false", ...attributes });
  const result = h("div", { role: "status" });
  let asked = 0;
  /** @param {SubmitEvent} [event] */
  async function onsubmit(event) {
    event?.preventDefault();
    noteAsked(input.id, input.value);
    const mine = ++asked;
    show(result, "Looking up…");
    const reply = await answer(input.value).catch(failed);
    if (mine === asked) show(result, reply);
  }
  input.value = lastAsked(input.id) ?? "";
  if (input.value) onsubmit();
  return h("div", {}, h("form", { onsubmit }, h("label", {}, label, input), h("button", {}, action)), result);
}

/** @param {string} name is shown in quotation marks if it begins or ends with something that cannot be seen */
export const nameClass = (name) => (/^[\s\p{Cf}]|[\s\p{Cf}]$/u.test(name) ? "name padded" : "name");

/** @param {string} title */
export const segmentLink = (title) => h("a", { class: nameClass(title), href: "#segments/" + encodeURIComponent(title) }, title);

/** @param {string} text a title or an ID in a sentence, shown so that spaces at its ends can be seen */
export const named = (text) => h("code", { class: "name" }, text);

/** @param {string} clause */
export const sentence = (clause) => clause.charAt(0).toUpperCase() + clause.slice(1) + ".";

/** @type {(error: unknown, lead?: string) => HTMLElement} The lead is a sentence about what follows from the error. */
export function failed(error, lead) {
  const cause = sentence(error instanceof Error ? error.message : `${error}`);
  return h("p", { class: "notice bad" }, lead ? lead + " " : [], error instanceof Outage ? h("span", { class: "outage", "data-route": error.route }, cause) : cause);
}

// When an outage ends, its notices stop reporting it. They still say what was not done.
connection.addEventListener("recovery", (event) => {
  for (const cause of document.querySelectorAll(".outage")) {
    if (cause.getAttribute("data-route") !== /** @type {CustomEvent<string>} */ (event).detail) continue;
    cause.parentElement?.classList.remove("bad");
    cause.replaceWith("Headcount was not available, but answers again now.");
  }
});

/** @type {(error: unknown, done: string) => HTMLElement} failedWrite says whether the write was done, such as "saved". */
export const failedWrite = (error, done) => failed(error, hasStatus(error, 0, 500, 502, 504) ? `It may or may not have been ${done}: try again.` : `Not ${done}.`);

/** @param {string | undefined} warning of a reply */
export const warned = (warning) => (warning ? [h("p", { class: "notice warn" }, sentence(warning))] : []);

/** @type {(name: string, content: Blob) => void} */
export function saveFile(name, content) {
  const url = URL.createObjectURL(content);
  h("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 120_000); // nothing tells when the browser has taken it
}

/** @type {(n: number, noun: string) => string} */
export const counted = (n, noun) => `${n.toLocaleString()} ${noun}${n === 1 ? "" : "s"}`;

/**
 * changeSince labels the change since the counts were last recorded, as in "Change since 4 January". It adds the time
 * of day unless the recordings are known to be a day or more apart.
 * @param {number[]} times of the recordings in seconds since 1970, oldest first
 */
export function changeSince(times) {
  if (times.length === 0) return "Change";
  const last = times[times.length - 1];
  const gap = times.length > 1 ? last - times[times.length - 2] : undefined;
  const shortestDay = 23 * 3600; // when the clocks go forward
  const date = new Date(last * 1000);
  const day = date.toLocaleDateString([], { day: "numeric", month: "long", year: date.getFullYear() === new Date().getFullYear() ? undefined : "numeric" });
  if (gap && gap >= shortestDay) return `Change since ${day}`;
  return `Change since ${day}, ${date.toLocaleTimeString([], { timeStyle: gap && gap < 60 ? "medium" : "short" })}`;
}

/** @param {number | undefined} seconds since 1970 */
export const instant = (seconds) => (seconds ? new Date(seconds * 1000).toLocaleString([], { dateStyle: "medium", timeStyle: "long" }) : "never");
