// Lists of user IDs. Each reads PostgreSQL and is in the audit log, so only a button asks for one.
import { may, send, usesToken } from "./api.js";
import { failed, h, named, saveFile, show } from "./dom.js";
import { confirmation, emptyExclusions } from "./exclusions.js";

/** @typedef {import("./api.js").Options} Options */
/** @typedef {import("./dom.js").Children} Children */

const listSeconds = 86400; // the node ends a list that takes too long, and the user can cancel it
const noFile = "No file was saved.";

/**
 * listing has a button that shows some of a list, and two that download all of it.
 * @param {object} list
 * @param {string} list.noun what it lists, in the plural
 * @param {string} list.label of the first button
 * @param {(options: Options) => Promise<Children>} list.some
 * @param {string} list.name of the file, without its ending
 * @param {(format: string) => string} list.path of the file
 * @param {() => object | undefined} [list.question]
 * @param {() => string} [list.expression] of an audience whose users are listed
 * @param {(headers: Headers) => Children} list.remarks on the file
 */
export function listing({ noun, label, some, name, path, question, expression, remarks }) {
  /** @type {AbortController | undefined} */
  let asking;

  const buttons = [
    h("button", { name: "examples", onclick: () => run(`No ${noun} are shown.`, some) }, label),
    ...[["csv", "Download CSV"], ["spreadsheet", "Download for a spreadsheet"]].map(([format, label]) =>
      h("button", { name: format, onclick: () => run(noFile, (options) => downloadOrAsk(format, options)) }, label)),
  ];
  const progress = h("span", { class: "faint" });
  const waiting = h("div", { class: "actions", hidden: "" }, h("button", { name: "stop", onclick: () => asking?.abort() }, "Cancel"), progress);
  const result = h("div", { role: "status" });
  const doubt = h("div", { role: "alert" });

  /** @type {(lack: string, list: (options: Options) => Promise<Children>) => Promise<void>} */
  async function run(lack, list) {
    if (asking) return;
    const { signal } = (asking = new AbortController());
    show(progress, "Loading…");
    if (doubt.contains(document.activeElement)) buttons[0].focus();
    show(doubt);
    show(result);
    markBusy();
    const explain = (/** @type {unknown} */ error) => (signal.aborted ? h("p", { class: "notice" }, "Cancelled. " + lack) : failed(error, lack));
    show(result, await list({ signal, seconds: listSeconds, question: question?.() }).catch(explain));
    asking = undefined;
    markBusy();
  }

  function markBusy() {
    if (waiting.contains(document.activeElement)) buttons[0].focus();
    waiting.hidden = !asking;
    for (const button of buttons) button.ariaDisabled = `${!!asking}`;
  }

  /** @type {(format: string, options: Options) => Promise<Children>} */
  async function downloadOrAsk(format, options) {
    const empty = await emptyExclusions(expression?.() ?? "", options.signal);
    if (empty.length === 0) return download(format, options);
    doubt.append(confirmation(empty, noFile, "Download anyway", () => run(noFile, (options) => download(format, options))));
    return [];
  }

  /**
   * download makes a file only once the stream has ended well. A plain link could not send the token.
   * @param {string} format
   * @param {Options} options
   */
  async function download(format, options) {
    let bytes = 0;
    const arrived = (/** @type {number} */ more) => show(progress, `${((bytes += more) / 1e6).toFixed(1)} MB so far. Stay on this page.`);
    const { body, headers } = await send(path(format), { ...options, arrived });
    const file = (name.match(/[\p{L}\p{M}\p{N}_]+/gu)?.join("-") ?? noun) + ".csv";
    saveFile(file, body);
    return [h("p", {}, `The ${noun} are in `, named(file), "."), remarks(headers)].flat();
  }

  return {
    elements: may("members")
      ? [h("small", {}, "User IDs are personal data. Showing or downloading them is recorded."), h("div", { class: "actions" }, buttons), waiting, doubt, result]
      : [h("small", {}, `You may not list ${noun}, because user IDs are personal data. `,
        usesToken() ? "Ask your administrator for the role members." : "Your administrator can allow it with the setting http.member_lists, or with tokens.")],
    /** drop cancels a listing, and removes what was listed. */
    drop() {
      asking?.abort();
      show(doubt);
      show(result);
    },
  };
}
