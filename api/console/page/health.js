// What the other views show of the cluster's latest status, if the token may see it.
import { get } from "./api.js";
import { counted, h, show } from "./dom.js";
import { pause } from "./pause.js";

const watchMs = 5000;

// healthLine announces critical findings. It is hidden in the cluster's view, which then reads the status itself.
export const healthLine = /** @type {HTMLElement} */ (document.querySelector("#health"));

/** @type {string[]} */
let otherAddresses = [];

/** @param {Cluster.Status} [status] without one, all is forgotten */
export function noteStatus(status) {
  const critical = status?.findings.filter((f) => f.severity === "critical").length;
  const link = h("a", { href: "#cluster" }, "See what is wrong");
  show(healthLine, critical ? [`Headcount has ${counted(critical, "critical problem")}. Tell your administrator. `, link] : []);
  otherAddresses = status?.nodes.filter((n) => n.alive && n.id !== status.answeredBy).map((n) => n.http) ?? [];
}

/**
 * watchHealth keeps the status up to date. If the node does not answer, the line stays as it is, and the view reports the failure.
 * @param {AbortSignal} signal
 */
export async function watchHealth(signal) {
  while (!signal.aborted) {
    const status = healthLine.hidden ? undefined : await get("cluster", { signal }).catch(() => undefined);
    if (status && !healthLine.hidden) noteStatus(status);
    await pause(watchMs);
  }
}

// otherNodes is a sentence with links to the present view on a few other nodes, or nothing if none is known.
export function otherNodes() {
  const links = otherAddresses.slice(0, 3).map((address) => h("a", { href: `${location.protocol}//${address}/console${location.hash}` }, address));
  return links.length ? [" You can also try another node: ", ...links.flatMap((link, i) => (i ? [", ", link] : [link])), "."] : [];
}
