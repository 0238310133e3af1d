// The writes of saved audiences. Each names the version that the user has seen, or says that there is none, so nobody's
// work is overwritten unseen. The controls have no id: another site could give one the focus with a link's fragment, and
// have the user press Enter.
import { Failure, hasStatus, send, writeSeconds } from "./api.js";
import { failedWrite, h, instant, named } from "./dom.js";
import { withPrecedence } from "./expression.js";
import { checkDescription, checkName, described, pathOf, versionOf } from "./saved.js";

/** @typedef {import("./saved.js").Version} Version */
/** @typedef {{q: string, description: string}} Content */

/**
 * write saves an audience in place of a version, or deletes it if there is no content. If the cluster has another
 * version, or none any more, write changes nothing and returns that.
 * @type {(name: string, content?: Content, was?: Version) => Promise<{theirs?: Version} | undefined>}
 */
async function write(name, content, was) {
  checkDescription(content?.description ?? "");
  try {
    await send(pathOf(name), { method: content ? "PUT" : "DELETE", question: content, headers: was ? { "If-Match": was.tag } : { "If-None-Match": "*" }, seconds: writeSeconds });
    return undefined;
  } catch (error) {
    if (!hasStatus(error, 412) && (content || !hasStatus(error, 404))) throw error;
  }
  const theirs = await versionOf(name, "?consistency=linearizable").catch((error) => {
    throw new Failure(`Somebody has saved another version of this audience, which cannot be shown: ${error.message}`, 412);
  });
  // The other version may be the user's own, from an attempt whose reply was lost.
  const asWanted = theirs?.q === content?.q && (theirs?.description ?? "") === (content?.description ?? "");
  return asWanted ? undefined : { theirs };
}

/**
 * @param {object} form
 * @param {HTMLElement[]} form.fields
 * @param {() => string} form.name
 * @param {(replaced?: Version) => Content} [form.content] without it, the form deletes
 * @param {(goOn: () => void) => HTMLElement | undefined} [form.doubt] returns a question that must be answered before the write
 * @param {Version} [form.was]
 * @param {(name: string) => void} form.done
 * @param {() => void} [form.cancel]
 */
function writeForm({ fields, name, content, doubt, was, done, cancel }) {
  const [action, past, insist] = content ? ["Save", "saved", "Replace it with mine"] : ["Delete", "deleted", "Delete it anyway"];
  const submit = h("button", { name: "write" }, action);
  const outcome = h("div", { role: "alert" });
  const form = h("form", { class: "editor", onsubmit: (e) => (e.preventDefault(), attempt(was)), oninput }, fields,
    h("div", { class: "actions" }, submit, cancel ? h("button", { type: "button", name: "cancel", onclick: () => submit.ariaDisabled || cancel() }, "Cancel") : []), outcome);

  let target = ""; // the name of the last attempt

  // Another version of the same audience stays in view, so that the user can work it in.
  function oninput() {
    if (name() !== target) outcome.replaceChildren();
    dropError(form);
  }

  /** @param {Version} [seen] */
  async function attempt(seen) {
    if (submit.ariaDisabled) return;
    submit.ariaDisabled = "true";
    if (outcome.contains(document.activeElement)) submit.focus();
    outcome.replaceChildren();
    try {
      target = name();
      checkName(target);
      const replaced = seen?.name === target ? seen : undefined; // the user may have typed another name since
      const question = doubt?.(() => attempt(seen));
      const conflict = question ? undefined : await write(target, content?.(replaced), replaced);
      if (question) outcome.append(question);
      else if (conflict) outcome.append(wayOn(conflict.theirs));
      else if (form.isConnected) done(target);
    } catch (error) {
      outcome.append(failedWrite(error, past));
      if (error instanceof Failure) placeCaret(form.querySelector("textarea[name=q]"), error.problem?.position);
    }
    submit.ariaDisabled = null;
    outcome.firstElementChild?.scrollIntoView({ block: "nearest" });
  }

  /** @param {Version} [theirs] */
  function wayOn(theirs) {
    const why = !theirs ? ["Somebody has deleted this audience."]
      : was ? [`Somebody changed this audience on ${instant(theirs.updatedAt)}. It is now:`]
      : [named(theirs.name), ` already exists, last changed on ${instant(theirs.updatedAt)}. Choose another name, or replace this:`];
    return h("div", { class: "notice warn" }, h("p", {}, `Not ${past}. `, why), theirs ? described(theirs) : [],
      h("p", {}, h("button", { type: "button", name: "insist", onclick: () => attempt(theirs) }, theirs ? insist : "Save it again")));
  }

  return form;
}

/** @param {HTMLElement} form whose content has changed, so that its error may be mended */
export const dropError = (form) => form.querySelector("[role=alert] > .notice:not(.warn)")?.remove();

/** @type {(field: HTMLTextAreaElement | null, position?: number) => void} The position counts characters, from 1. */
function placeCaret(field, position) {
  if (!field || !position) return;
  const offset = [...field.value].slice(0, position - 1).join("").length;
  field.focus();
  field.setSelectionRange(offset, offset);
}

const verbatim = { required: "", autocomplete: "off", autocapitalize: "off", spellcheck: "false" };

/**
 * saveForm gives the builder's expression a name, and opens its page. If that replaces an audience, its description
 * stays unless another is given. A typed name is trimmed, but the suggested one is that of an audience, whatever its ends are.
 * @type {(suggested: string, q: () => string) => HTMLElement}
 */
export function saveForm(suggested, q) {
  const [name, description] = [h("input", { name: "audience", value: suggested, ...verbatim }), h("input", { name: "description", autocomplete: "off" })];
  return writeForm({
    fields: [h("label", {}, "Name", name), h("label", {}, "Description (optional)", description)],
    name: () => (name.value === suggested ? suggested : name.value.trim()),
    content: (replaced) => ({ q: q(), description: description.value || (replaced?.description ?? "") }),
    done: (name) => (location.hash = pathOf(name)),
  });
}

/** @type {(was: Version, close: () => void) => HTMLElement} */
export function changeForm(was, close) {
  const [q, description] = [h("textarea", { name: "q", rows: 3, ...verbatim }, was.q), h("textarea", { name: "description" }, was.description ?? "")];
  const fields = [h("label", {}, "Definition: titles of segments, categories such as intent:*, and samples such as SAMPLE(10%, \"spring\"), combined with AND, OR, NOT and parentheses", q), h("label", {}, "Description (optional)", description)];
  const content = () => ({ q: q.value, description: description.value });
  return writeForm({ fields, name: () => was.name, content, doubt: (goOn) => askAboutPrecedence(q, goOn), was, done: close, cancel: close });
}

/**
 * askAboutPrecedence returns a question if the expression in a field mixes AND and OR without parentheses.
 * @type {(field: HTMLTextAreaElement, goOn: () => void) => HTMLElement | undefined}
 */
function askAboutPrecedence(field, goOn) {
  const reading = withPrecedence(field.value);
  if (reading === field.value) return undefined;
  function accept() {
    field.value = reading;
    goOn();
  }
  const question = h("div", { class: "notice warn" },
    h("p", {}, "Not saved. AND is applied before OR, so this definition means:"),
    h("p", { class: "definition" }, h("code", {}, reading)),
    h("p", {}, "A condition inside parentheses, such as AND NOT, does not apply to the users on the other side of OR. If you meant something else, add your own parentheses."),
    h("p", {}, h("button", { type: "button", name: "confirm", onclick: accept }, "Save it with these parentheses")));
  field.addEventListener("input", () => question.remove(), { once: true });
  return question;
}

/** @type {(was: Version, close: () => void) => HTMLElement} */
export function deleteForm(was, close) {
  const fields = [h("p", { class: "notice warn", role: "alert" }, "Delete ", named(was.name), " and its history, for everybody? No segment or user is deleted.")];
  return writeForm({ fields, name: () => was.name, was, done: () => (location.hash = "audiences"), cancel: close });
}
