// Lists of user IDs. Each reads PostgreSQL and is in the audit log, so only a button asks for one.
import { may, send, usesToken } from "./api.js";
import { failed, h, named, saveFile, show } from "./dom.js";
import { refusalIn } from "./refusals.js";

/** @typedef {import("./api.js").Options} Options */
/** @typedef {import("./dom.js").Children} Children */
/** @typedef {(options: Options, consent: string) => Promise<Children>} Read The consent continues the request's query. */

const listSeconds = 86400; // the node ends a list that takes too long, and the user can cancel it
const noFile = "No file was saved.";

/**
 * listing has a button that shows some of a list, and two that download all of it.
 * @param {object} list
 * @param {string} list.noun what it lists, in the plural
 * @param {string} list.label of the first button
 * @param {Read} list.some
 * @param {string} list.name of the file, without its ending
 * @param {(format: string) => string} list.path of the file
 * @param {() => object | undefined} [list.question]
 * @param {(signal: AbortSignal) => Promise<unknown>} [list.check] precedes each request, which it can prevent with drop
 * @param {(headers: Headers) => Children} list.remarks on the file
 */
export function listing({ noun, label, some, name, path, question, check, remarks }) {
  /** @type {AbortController | undefined} */
  let asking;

  const buttons = [
    h("button", { name: "examples", onclick: () => run(`No ${noun} are shown.`, "Show them anyway", some) }, label),
    ...[["csv", "Download CSV"], ["spreadsheet", "Download for a spreadsheet"]].map(([format, label]) =>
      h("button", { name: format, onclick: () => run(noFile, "Download anyway", (options, consent) => download(path(format) + consent, options)) }, label)),
  ];
  const progress = h("span", { class: "faint" });
  const waiting = h("div", { class: "actions", hidden: "" }, h("button", { name: "stop", onclick: () => asking?.abort("Cancelled.") }, "Cancel"), progress);
  const result = h("div", { role: "status" });
  const doubt = h("div", { role: "alert" });

  /**
   * @param {string} lack a sentence that says what the user has not got
   * @param {string} insist the label of the button that accepts a list which the node has refused
   * @param {Read} read
   * @param {string} [consent] what the user has accepted so far. It lasts for one list.
   */
  async function run(lack, insist, read, consent = "") {
    if (asking) return;
    const { signal } = (asking = new AbortController());
    show(progress, "Loading…");
    if (doubt.contains(document.activeElement)) buttons[0].focus();
    show(doubt);
    show(result);
    markBusy();
    try {
      await check?.(signal);
      signal.throwIfAborted();
      show(result, await read({ signal, seconds: listSeconds, question: question?.() }, consent));
    } catch (error) {
      const refusal = refusalIn(error);
      if (signal.aborted) {
        show(result, h("p", { class: "notice" }, `${signal.reason} ${lack}`));
      } else if (refusal) {
        const accept = h("button", { name: "confirm", onclick: () => run(lack, insist, read, consent + refusal.consent) }, insist);
        doubt.append(h("div", { class: "notice warn" }, h("p", {}, lack, " ", refusal.why), h("p", {}, accept)));
      } else {
        show(result, failed(error, lack));
      }
    }
    asking = undefined;
    markBusy();
  }

  function markBusy() {
    if (waiting.contains(document.activeElement)) buttons[0].focus();
    waiting.hidden = !asking;
    for (const button of buttons) button.ariaDisabled = `${!!asking}`;
  }

  /**
   * download makes a file only once the stream has ended well. A plain link could not send the token.
   * @param {string} url
   * @param {Options} options
   */
  async function download(url, options) {
    let bytes = 0;
    const arrived = (/** @type {number} */ more) => show(progress, `${((bytes += more) / 1e6).toFixed(1)} MB so far. Stay on this page.`);
    const { body, headers } = await send(url, { ...options, arrived });
    const file = (name.match(/[\p{L}\p{M}\p{N}_]+/gu)?.join("-") ?? noun) + ".csv";
    saveFile(file, body);
    return [h("p", {}, `The ${noun} are in `, named(file), "."), remarks(headers)].flat();
  }

  return {
    elements: may("members")
      ? [h("small", {}, "User IDs are personal data. Showing or downloading them is recorded."), h("div", { class: "actions" }, buttons), waiting, doubt, result]
      : [h("small", {}, `You may not list ${noun}, because user IDs are personal data. `,
        usesToken() ? "Ask your administrator for the role members." : "Your administrator can allow it with the setting http.member_lists, or with tokens.")],
    /**
     * drop cancels a listing, and removes what was listed.
     * @param {string} [why] a sentence for the user, if a listing is cancelled
     */
    drop(why = "Cancelled.") {
      asking?.abort(why);
      show(doubt);
      show(result);
    },
  };
}
