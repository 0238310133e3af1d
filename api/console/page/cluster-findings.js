import { ranges } from "./cluster-format.js";
import { counted, h, instant } from "./dom.js";

/** @type {Record<string, string | undefined>} */
const colours = { critical: "bad", warning: "warn" };

/** colourOf returns the class of a finding. A severity of a later release gets that of information. */
export const colourOf = (/** @type {Cluster.Finding} */ f) => colours[f.severity] ?? "info";

/**
 * verdict is the line above the findings. Only a fresh reply with an empty list is good news, and only if the rest of the page agrees:
 * a fault must last a few seconds to become a finding.
 * @param {Cluster.Status | undefined} fresh
 * @param {boolean} [showsFault] whether anything below is red or amber
 */
export function verdict(fresh, showsFault) {
  /** @type {(colour: string, text: string) => HTMLElement} */
  const line = (colour, text) => h("p", { class: `verdict ${colour}` }, text);
  if (!fresh) return line("warn", "The state of the cluster is not known.");
  if (!fresh.findings.length && showsFault) return line("warn", "Something below is not in order. If it lasts, a finding will say what to do.");
  if (!fresh.findings.length) return line("good", "Nothing needs attention.");
  return line(colourOf(fresh.findings[0]), counted(problems(fresh.findings).length, "finding")); // the worst is first
}

/** @param {Cluster.Finding[]} findings */
const problems = (findings) => findings.filter((f) => !f.cause);

/** @param {Cluster.Finding[]} findings Consequences are folded under the first finding that has their cause's code. */
export const findingList = (findings) => h("ul", { class: "findings", "aria-label": "Findings" },
  problems(findings).map((f) => item(f, findings.find((first) => first.code === f.code) === f ? findings.filter((c) => c.cause === f.code) : [])));

const capital = (/** @type {string} */ text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @type {(f: Cluster.Finding, consequences: Cluster.Finding[]) => HTMLElement} */
function item(f, consequences) {
  const shards = f.shards?.length ? `shard${f.shards.length > 1 ? "s" : ""} ${ranges(f.shards)}` : "";
  const concerns = [f.node ? `node ${f.node}` : "", shards].filter(Boolean).join(", ") || "cluster";
  return h("li", { class: colourOf(f), "data-key": `${f.code} ${f.node ?? ""}` },
    h("strong", { class: "severity" }, capital(f.severity)),
    h("div", {},
      h("p", {}, h("strong", {}, capital(concerns), ": "), f.message, "."),
      h("p", {}, h("span", { class: "faint" }, "What to do: "), f.advice, "."),
      f.dismissible ? h("details", { class: "commands" }, h("summary", {}, "The command that dismisses this finding"), h("code", { class: "command" }, `headcount dismiss ${f.code}`)) : [],
      h("p", { class: "note" }, h("code", {}, f.code), ` · since ${instant(f.since)}`),
      consequences.length ? h("details", {}, h("summary", {}, counted(consequences.length, "consequence")),
        consequences.map((c) => h("p", {}, capital(c.message), ". ", h("code", { class: "note" }, c.code)))) : []));
}
