import { counted, h, nameClass, show } from "./dom.js";
import { completions, isName } from "./names.js";
import { pause, typingMs } from "./pause.js";
import { spellsOut } from "./search.js";

const optionsMax = 8;

/**
 * titleField is a form that completes titles: an ARIA combobox whose list selects nothing by itself. Enter takes the
 * option that the arrow keys have reached, or else a sole completion that has the typed words whole. The button takes the
 * text exactly as typed, so any title can be given.
 * @param {object} field
 * @param {string} field.id
 * @param {string} field.label
 * @param {string} field.action the button's text
 * @param {(title: string) => boolean} field.offers whether a title is worth offering
 * @param {(title: string) => void} field.take
 * @param {() => void} [field.edited] is called when hasText or isCompleting may have changed
 * @param {(typed: string) => string | undefined} [field.meaning] returns what is taken for a text that is not meant as a title
 */
export function titleField({ id, label, action, offers, take, edited, meaning }) {
  /** @type {import("./names.js").Segment[]} */
  let options = [];
  let active = -1;
  let asking = new AbortController();
  let completing = 0; // texts that Enter has removed from the field, and whose titles are not known yet

  const input = h("input", {
    id, role: "combobox", "aria-autocomplete": "list", "aria-controls": id + "-options", "aria-expanded": "false",
    placeholder: "Find a segment", required: "", autocomplete: "off", autocapitalize: "off", spellcheck: "false",
    oninput, onclick: suggest, onblur: close, onkeydown,
  });
  const list = h("ul", { id: id + "-options", role: "listbox", "aria-label": "Titles", tabindex: -1, hidden: "", onmousedown: (e) => e.preventDefault(), onclick });
  const announcement = h("span", { class: "unseen", role: "status" });

  function draw() {
    show(list, options.map((s, i) => h("li", { id: `${id}-${i}`, role: "option", "aria-selected": `${i === active}` },
      h("span", { class: nameClass(s.title) }, s.title), h("span", { class: "faint" }, counted(s.usersCount, "user")))));
    list.hidden = options.length === 0;
    input.ariaExpanded = `${!list.hidden}`;
    if (active < 0) input.removeAttribute("aria-activedescendant");
    else input.setAttribute("aria-activedescendant", `${id}-${active}`);
    list.children[active]?.scrollIntoView({ block: "nearest" });
  }

  function oninput() {
    suggest();
    edited?.();
  }

  async function suggest() {
    asking.abort();
    const { signal } = (asking = new AbortController());
    input.setCustomValidity("");
    [active, list.ariaBusy] = [-1, "true"];
    draw();
    await pause(typingMs);
    const found = await completions(input.value, 4 * optionsMax, signal).catch(() => null); // the title can still be typed
    if (signal.aborted) return;
    const reached = options[active]?.title;
    options = (found?.segments ?? []).filter((s) => offers(s.title)).slice(0, optionsMax);
    [active, list.ariaBusy] = [options.findIndex((s) => s.title === reached), null];
    show(announcement, found?.segments.length === 0 ? "No title matches." : []);
    draw();
  }

  function close() {
    asking.abort();
    [options, active, list.ariaBusy] = [[], -1, null];
    draw();
  }

  /** @param {KeyboardEvent} event */
  function onkeydown(event) {
    if (event.isComposing) return;
    if (event.key === "Escape") close();
    else if (event.key === "Enter" && active >= 0) choose(options[active].title);
    else if (event.key === "Enter" && isName(input.value) && !meaning?.(input.value) && (list.ariaBusy || options.length === 1)) complete(input.value);
    else if (event.key === "ArrowDown" && list.hidden) suggest();
    else if (event.key === "ArrowDown") active = (active + 1) % options.length;
    else if (event.key === "ArrowUp" && !list.hidden) active = (active > 0 ? active : options.length) - 1;
    else return;
    event.preventDefault();
    draw();
  }

  /**
   * complete takes the only title on offer that matches a text, or else the text. A segment whose title is the text always counts as
   * on offer, so no other is taken in its place. It asks again, because the list may be that of an earlier text.
   * @param {string} typed
   */
  async function complete(typed) {
    completing++;
    clear();
    edited?.();
    const found = await completions(typed, 4 * optionsMax, new AbortController().signal).catch(() => ({ segments: [], all: false }));
    const offered = found.segments.filter((s) => s.title === typed || offers(s.title));
    const isSole = found.all && offered.length === 1 && spellsOut(offered[0].title, typed);
    completing--;
    take(isSole ? offered[0].title : typed);
    edited?.();
  }

  /** @param {MouseEvent} event */
  function onclick(event) {
    const option = options.find((_, i) => event.composedPath().includes(list.children[i]));
    if (option) choose(option.title);
  }

  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    if (isName(input.value)) return choose(meaning?.(input.value) ?? input.value);
    input.setCustomValidity("This title is too long, or contains a tab or another control character. The limit is 128 bytes, about 128 plain letters.");
    input.reportValidity();
  }

  /** @param {string} title */
  function choose(title) {
    clear();
    take(title);
    edited?.();
  }

  function clear() {
    input.value = "";
    input.setCustomValidity("");
    close();
  }

  const element = h("form", { class: "title-field", onsubmit },
    h("label", { for: id }, label), h("div", { class: "combobox" }, input, list), h("button", {}, action), announcement);
  return { element, focus: () => input.focus(), hasText: () => input.value !== "", isCompleting: () => completing > 0 };
}
