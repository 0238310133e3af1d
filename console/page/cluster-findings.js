import { ranges } from "./cluster-format.js";
import { counted, h, instant } from "./dom.js";

/** @type {Record<string, string | undefined>} */
const colours = { critical: "bad", warning: "warn" };

/** colourOf returns the class of a finding. A severity of a later release gets that of information. */
export const colourOf = (/** @type {Cluster.Finding} */ f) => colours[f.severity] ?? "info";

/**
 * verdict is the line above the findings. Only a fresh reply with an empty list is good news.
 * @param {Cluster.Status | undefined} fresh
 */
export function verdict(fresh) {
  /** @type {(colour: string, text: string) => HTMLElement} */
  const line = (colour, text) => h("p", { class: `verdict ${colour}` }, text);
  if (!fresh) return line("warn", "The state of the cluster is not known.");
  if (!fresh.findings) return line("warn", `The state of the cluster is not known: ${fresh.answeredBy} runs a release without findings.`);
  if (!fresh.findings.length) return line("good", "Nothing needs attention.");
  return line(colourOf(fresh.findings[0]), counted(fresh.findings.length, "finding")); // the worst is first
}

/** @param {Cluster.Finding[]} findings */
export const findingList = (findings) => h("ul", { class: "findings", "aria-label": "Findings" }, findings.map(item));

const capital = (/** @type {string} */ text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {Cluster.Finding} f */
function item(f) {
  const shards = f.shards?.length ? `shard${f.shards.length > 1 ? "s" : ""} ${ranges(f.shards)}` : "";
  const concerns = [f.node ? `node ${f.node}` : "", shards].filter(Boolean).join(", ") || "cluster";
  return h("li", { class: colourOf(f) },
    h("strong", { class: "severity" }, capital(f.severity)),
    h("div", {},
      h("p", {}, h("strong", {}, capital(concerns), ": "), f.message, "."),
      h("p", {}, h("span", { class: "faint" }, "What to do: "), f.advice, "."),
      f.dismissible ? h("p", {}, h("span", { class: "faint" }, "To dismiss it: "), h("code", { class: "command" }, `headcount dismiss ${f.code}`)) : [],
      h("p", { class: "note" }, h("code", {}, f.code), ` · since ${instant(f.since)}`)));
}
