import { get, mayCurate, scanSeconds } from "./api.js";
import { copyable, folded, followCommand } from "./commands.js";
import { h, instant, named, show, warned } from "./dom.js";
import { parsed, stateOf } from "./expression.js";
import { figure } from "./figures.js";
import { gate } from "./gate.js";
import { memberList } from "./members.js";
import { day, panel } from "./panel.js";
import { changeForm, deleteForm } from "./saved-forms.js";
import { described, pathOf, someTitles, ticksOf, versionOf } from "./saved.js";

/**
 * @param {string} name
 * @param {URLSearchParams} state the range of the history
 * @param {import("./main.js").Changed} changed
 * @returns {import("./main.js").View}
 */
export function savedView(name, state, changed) {
  /** @type {import("./saved.js").Version | undefined} */
  let shown;

  const definition = h("div", { id: "definition" });
  const inBuilder = h("a", { id: "in-builder" }, "Open in the builder");
  const actions = h("div", { class: "actions", hidden: "" }, mayCurate() ? [opener("Change", changeForm), opener("Delete", deleteForm)] : [], inBuilder);
  const editor = h("div"); // a refresh leaves it alone, also when the audience is gone
  const figures = h("div", { class: "figures" });
  const unknown = h("div", { id: "without-members", role: "status" });
  const past = panel("history", state, changed);
  past.element.querySelector(".plot")?.append(h("small", {}, "A vertical line marks a change of the audience’s definition. A gap in the line means that no count was recorded."));
  const members = memberList("audience", name, checkDefinition);
  const gated = gate(members.element);
  const details = h("div", { hidden: "" }, figures, unknown, h("div", { class: "columns" }, past.element, gated.element, following(name)));

  /** @type {(label: string, form: typeof changeForm) => HTMLElement} */
  function opener(label, form) {
    const button = h("button", { name: label.toLowerCase(), onclick: open }, label);
    function open() {
      if (!shown) return;
      editor.replaceChildren(form(shown, close));
      settle();
      /** @type {HTMLElement} */ (editor.querySelector("textarea, [name=cancel]")).focus();
    }
    function close() {
      editor.replaceChildren();
      settle();
      button.focus();
      changed(state);
    }
    return button;
  }

  // settle lets members be listed only while the definition is the only expression on the screen.
  function settle() {
    const isEditing = editor.hasChildNodes();
    [details.hidden, actions.hidden] = [!shown, !shown || isEditing];
    gated.shutFor(isEditing ? "To list the members, first finish or cancel the form above." : "");
    members.about(shown && !isEditing ? shown.q : "");
  }

  /** @param {import("./saved.js").Version | undefined} version */
  function drawDefinition(version) {
    if (version?.q !== shown?.q) {
      show(figures, figure("Users", "…"));
      show(unknown);
    }
    shown = version;
    settle();
    if (!shown) return show(definition, h("p", { class: "notice warn" }, "No saved audience is named ", named(name), ". ", h("a", { href: "#audiences" }, "See all")));
    show(definition, described(shown), h("small", {}, "Last changed on " + instant(shown.updatedAt)));
    const built = parsed(shown.q);
    inBuilder.hidden = !built;
    if (built) inBuilder.href = `#audience?${stateOf(built)}&name=${encodeURIComponent(name)}`;
  }

  /**
   * checkDefinition shows the newest definition. If that is another, the list is cancelled: the old one may lack an exclusion.
   * @param {AbortSignal} signal
   */
  async function checkDefinition(signal) {
    const newest = await versionOf(name, "?consistency=linearizable", signal);
    if (newest?.q === shown?.q) return;
    drawDefinition(newest);
    changed(state);
  }

  /** @param {AbortSignal} signal */
  async function drawCount(signal) {
    /** @type {import("./saved.js").Count} Without a freshness option, which would cost a scan. */
    const { usersCount, asOf, emptySegments, warning } = await get(pathOf(name) + "/count", { seconds: scanSeconds, signal });
    show(figures, figure("Users", usersCount.toLocaleString(), "exact as of " + instant(asOf)));
    show(unknown, emptySegments?.length ? h("p", { class: "notice warn" }, "No members in ", someTitles(emptySegments, Infinity), ". Check the spelling: excluding a segment that has no members leaves nobody out.") : [], warned(warning));
  }

  /** @param {AbortSignal} signal */
  async function drawHistory(signal) {
    const ticks = await ticksOf(name, signal);
    const lack = ticks.length < 2 ? "No history yet. Headcount records the count regularly, normally once a day. The chart appears after the second count." : "Fewer than two counts were recorded in this period.";
    past.draw(ticks.filter((t) => t.at >= Date.now() / 1000 - past.range().days * day), lack, aboutTick);
  }

  return {
    title: name,
    content: [definition, actions, editor, details],
    refreshMs: 10_000,
    async refresh(signal) {
      drawDefinition(await versionOf(name, "", signal));
      if (!shown) return;
      // Both end before the next refresh, or a failing history would pile up counts.
      for (const result of await Promise.allSettled([drawCount(signal), drawHistory(signal)])) if (result.status === "rejected") throw result.reason;
    },
    close: () => [past, members].forEach((part) => part.close()),
  };
}

/** @param {string} name */
const following = (name) => h("section", {}, h("h2", {}, "Follow who enters and leaves"),
  h("small", {}, "Only segments can be watched. A developer can copy this audience into a watched segment, and keep the copy up to date."),
  folded("the command that keeps a copy", "the roles read, write and members",
    copyable("follow", "Update the copy every five minutes, until the command is stopped", followCommand(name)).element));

/** @param {import("./saved.js").Tick} tick */
function aboutTick({ usersCount, changed, countedAt, emptySegments }) {
  if (usersCount === null) return "not counted";
  return [countedAt ? "recorded late" : "recorded", changed ? ", definition changed" : "", ...(emptySegments?.length ? [", no members in ", ...someTitles(emptySegments, 10)] : [])];
}
