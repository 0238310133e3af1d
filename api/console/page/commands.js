// Lines to paste into a POSIX shell. They take the token from the environment, as the program does, and never show it.
import { nodeURL, proxyAddsToken, usesToken } from "./api.js";
import { h, show } from "./dom.js";

// A node accepts 8 KiB for the URL and the headers together.
const queryBytesMax = 4096;

const control = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/u;

/** @param {string} character */
const inOctal = (character) => Array.from(new TextEncoder().encode(character), (byte) => "\\" + byte.toString(8).padStart(3, "0")).join("");

/**
 * quoted follows internal/shell: a control character is escaped, because a terminal would act on it when it is pasted.
 * @param {string} word
 */
function quoted(word) {
  if (/^[\w.:/-]+$/.test(word)) return word;
  if (!control.test(word)) return `'${word.replaceAll("'", `'\\''`)}'`;
  return `$'${Array.from(word, (c) => (control.test(c) || c === "'" || c === "\\" ? inOctal(c) : c)).join("")}'`;
}

/** @type {(path: string, options: string) => string} */
const curl = (path, options) => `curl ${quoted(nodeURL + path)}${usesToken() ? ' -H "Authorization: Bearer $HEADCOUNT_TOKEN"' : ""} ${options}`;

/**
 * @param {string} q
 * @param {number} [at] seconds since 1970, unless the count is of the present
 */
export function countCommand(q, at) {
  const long = encodeURIComponent(q).length > queryBytesMax;
  return curl("/audience/count" + (at ? `?at=${at}` : ""), long ? "-d " + quoted(JSON.stringify({ q })) : "-G --data-urlencode " + quoted("q=" + q));
}

/** @param {string} q */
export const exportCommand = (q) => `headcount export --url ${quoted(nodeURL)} --audience ${quoted(q)} --format csv --to audience.csv`;

export const putCommand = () => curl("/users", `-d '{"ID":"u1","segment":"sports"}'`);

/** @param {string} title */
export const importCommand = (title) => `headcount import --url ${quoted(nodeURL)} --segment ${quoted(title)} --expires-in 14d users.csv`;

/** @param {string} name of a saved audience. It may begin with a dash, so it stands behind the flags. */
export function followCommand(name) {
  const [url, segment] = [quoted(nodeURL), quoted(name + "-now")];
  return `headcount watch --url ${url} -- ${segment} && headcount saved sync --url ${url} --to ${segment} --every 5m -- ${quoted(name)}`;
}

/**
 * folded hides shell commands until somebody asks for them.
 * @param {string} purpose
 * @param {string} roles that the commands need, such as "the role write"
 * @param {import("./dom.js").Children[]} content
 */
export function folded(purpose, roles, ...content) {
  const tokenNote = usesToken() ? h("small", {}, "Set ", h("code", {}, "HEADCOUNT_TOKEN"), ` to a token with ${roles}.`) : [];
  const proxyNote = proxyAddsToken() ? h("small", {}, "Replace the address with that of a node, because commands cannot sign in to the login proxy.") : [];
  return h("details", { class: "commands" }, h("summary", {}, "For developers: " + purpose), ...content, tokenNote, proxyNote);
}

export const seedCommand = () => `make seed URL=${quoted(nodeURL)} ARGS=--demo`;

/**
 * copyable shows a line with a button that copies it.
 * @param {string} id
 * @param {string} label
 * @param {string} [text]
 */
export function copyable(id, label, text = "") {
  const line = h("code", { id }, text);
  const caption = h("div", { id: id + "-label", class: "faint" }, label);
  const said = h("span", { "aria-live": "polite" }, "Copy");
  async function onclick() {
    getSelection()?.selectAllChildren(line);
    // A page that comes over plain HTTP has no navigator.clipboard.
    const written = await navigator.clipboard?.writeText(line.textContent).then(() => true, () => false);
    show(said, written || document.execCommand("copy") ? "Copied" : "Selected");
  }
  const button = h("button", { "aria-describedby": id + "-label", onclick, onblur: () => show(said, "Copy") }, said);
  return {
    element: h("div", { class: "copyable" }, caption, line, button),
    /** @type {(text: string, otherLabel?: string) => void} */
    set(text, otherLabel = label) {
      show(caption, otherLabel);
      show(line, text);
      show(said, "Copy");
    },
  };
}
