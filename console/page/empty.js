import { token } from "./api.js";
import { copyable, importCommand, putCommand, seedCommand } from "./commands.js";
import { h, named } from "./dom.js";

/**
 * whyEmpty explains a list without segments: the token has a prefix, or the cluster has no data.
 * @param {string} [prefix] the token's
 */
export function whyEmpty(prefix) {
  if (!prefix) return firstSteps();
  return [
    h("h2", {}, "Your token sees no segments"),
    h("p", {}, "It is limited to titles that begin with ", named(prefix), ". No such segment has users. The cluster may hold others."),
  ];
}

const firstSteps = () => [
  h("h2", {}, "No segments yet"),
  h("p", {}, "A segment exists as soon as it has a user. This page shows it a moment later."),
  copyable("put", "Add a user", putCommand()).element,
  copyable("import", "Import a CSV file with a column named ID", importCommand("sports")).element,
  copyable("seed", "Make demonstration data, in a clone of the repository", seedCommand()).element,
  token.get() && h("p", { class: "faint" }, "These take a token with the role write from ", h("code", {}, "HEADCOUNT_TOKEN"), "."),
];
