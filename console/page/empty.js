import { get, token } from "./api.js";
import { copyable, importCommand, putCommand, seedCommand } from "./commands.js";
import { h, sentence } from "./dom.js";

/**
 * whyEmpty explains a list without segments: the token has a prefix, or the cluster has no data.
 * @param {AbortSignal} signal
 */
export async function whyEmpty(signal) {
  // A token with a prefix may not count the title " ", and the refusal names the prefix.
  const error = token.get() ? await get("segments/%20/count", { signal }).then(() => null, (e) => e) : null;
  if (!error) return firstSteps();
  if (error.status !== 403) throw error;
  return [
    h("h2", {}, "Your token sees no segments"),
    h("p", {}, sentence(error.message), " No such segment has users. The cluster may hold others."),
  ];
}

const firstSteps = () => [
  h("h2", {}, "No segments yet"),
  h("p", {}, "A segment exists as soon as it has a user. This page shows it a moment later."),
  copyable("put", "Add a user", putCommand()).element,
  copyable("import", "Import a CSV file with a column named ID", importCommand()).element,
  copyable("seed", "Make demonstration data, in a clone of the repository", seedCommand()).element,
  token.get() && h("p", { class: "faint" }, "These take a token with the role write from ", h("code", {}, "HEADCOUNT_TOKEN"), "."),
];
