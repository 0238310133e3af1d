import { send } from "./api.js";
import { counted, failed, h, named, saveFile, show } from "./dom.js";

const examples = 10;
const listSeconds = 86400; // the node ends a list that takes too long, and the user can cancel it

/**
 * memberList shows some users of a segment or an audience, and downloads all. Each listing reads PostgreSQL and is
 * in the audit log, so only a button asks for one.
 * @param {string} path what "/users" follows
 * @param {string} name of the file, without its ending
 */
export function memberList(path, name) {
  let q = "";
  /** @type {AbortController | undefined} */
  let asking;

  const buttons = [
    h("button", { name: "examples", onclick: () => run("No members are shown.", showExamples) }, "Show ten examples"),
    ...[["csv", "Download CSV"], ["spreadsheet", "Download for a spreadsheet"]].map(([format, label]) =>
      h("button", { name: format, onclick: () => run("No file was saved.", (options) => download(format, options)) }, label)),
  ];
  const progress = h("span", { class: "faint" });
  const waiting = h("div", { class: "actions", hidden: "" }, h("button", { name: "stop", onclick: () => asking?.abort() }, "Cancel"), progress);
  const result = h("div", { role: "status" });

  /** @type {(lack: string, list: (options: import("./api.js").Options) => Promise<import("./dom.js").Children>) => Promise<void>} */
  async function run(lack, list) {
    if (asking) return;
    const { signal } = (asking = new AbortController());
    show(progress, "Asking…");
    show(result);
    markBusy();
    const explain = (/** @type {unknown} */ error) => (signal.aborted ? h("p", { class: "notice" }, "Cancelled. " + lack) : failed(error, lack));
    show(result, await list({ signal, seconds: listSeconds, question: path === "audience" ? { q } : undefined }).catch(explain));
    asking = undefined;
    markBusy();
  }

  function markBusy() {
    if (waiting.contains(document.activeElement)) buttons[0].focus();
    waiting.hidden = !asking;
    for (const button of buttons) button.ariaDisabled = `${!!asking}`;
  }

  /** @param {import("./api.js").Options} options */
  async function showExamples(options) {
    const { body, headers } = await send(`${path}/users?limit=${examples}`, options);
    /** @type {{users: {ID: string}[], next: string | null}} */
    const { users, next } = JSON.parse(await body.text());
    options.signal?.throwIfAborted();
    const which = next ? "These are the first by ID." : users.length ? "These are all." : "There are no members.";
    return [h("ul", { class: "examples", "aria-label": "Members" }, users.map((u) => h("li", {}, named(u.ID)))), h("p", { class: "faint" }, which, lag(headers))];
  }

  /**
   * download makes a file only once the stream has ended well. A plain link could not send the token.
   * @param {string} format
   * @param {import("./api.js").Options} options
   */
  async function download(format, options) {
    let bytes = 0;
    const arrived = (/** @type {number} */ more) => show(progress, `${((bytes += more) / 1e6).toFixed(1)} MB so far. Stay on this page.`);
    const { body, headers } = await send(`${path}/users?format=${format}`, { ...options, arrived });
    const file = (name.match(/[\p{L}\p{M}\p{N}_]+/gu)?.join("-") ?? "members") + ".csv";
    saveFile(file, body);
    return h("p", {}, "All members are in ", named(file), ".", lag(headers));
  }

  return {
    element: h("section", { id: "members" }, h("h2", {}, "Members"),
      h("small", {}, "User IDs are personal data: each listing is recorded in the audit log."), h("div", { class: "actions" }, buttons), waiting, result),
    /** @param {string} expression the audience's present one; what was listed for another is dropped */
    about(expression) {
      if (expression === q) return;
      q = expression;
      asking?.abort();
      show(result);
    },
    close: () => asking?.abort(),
  };
}

/** @param {Headers} headers */
function lag(headers) {
  if (headers.has("Headcount-Copy-Differs")) return " This list may be wrong: PostgreSQL, where it comes from, differs from the cluster in its segments.";
  const seconds = Math.ceil(Number(headers.get("Headcount-Copy-Age")));
  return seconds ? ` The list comes from PostgreSQL, and may lack up to ${counted(seconds, "second")} of writes.` : "";
}
