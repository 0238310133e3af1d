import { copyable, folded, importCommand, putCommand, seedCommand } from "./commands.js";
import { h, named } from "./dom.js";

/**
 * whyEmpty explains a list without segments: the token has a prefix, or the cluster has no data.
 * @param {string} [prefix] the token's
 */
export function whyEmpty(prefix) {
  if (!prefix) return firstSteps();
  return [
    h("h2", {}, "You have access to no segments yet"),
    h("p", {}, "Your access is limited to titles that begin with ", named(prefix), ". No such segment has users. There may be segments with other titles."),
  ];
}

const firstSteps = () => [
  h("h2", {}, "No segments yet"),
  h("p", {}, "A segment appears here a moment after its first user has been added."),
  folded("commands that add users", "the role write",
    copyable("put", "Add a user", putCommand()).element,
    copyable("import", "Import a CSV file with a column named ID", importCommand("sports")).element,
    copyable("seed", "Make demonstration data, in a clone of the repository", seedCommand()).element),
];
