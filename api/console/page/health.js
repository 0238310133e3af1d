import { get } from "./api.js";
import { counted, h, show } from "./dom.js";
import { pause } from "./pause.js";

const watchMs = 5000;

/**
 * watchHealth keeps one line in an element while the cluster has critical findings. If the node does not answer,
 * the line stays as it is, and the view reports the failure.
 * @param {HTMLElement} element
 * @param {AbortSignal} signal
 */
export async function watchHealth(element, signal) {
  signal.addEventListener("abort", () => show(element));
  while (!signal.aborted) {
    /** @type {{findings: {severity: string}[]} | undefined} */
    const status = element.hidden ? undefined : await get("cluster", { signal }).catch(() => undefined);
    if (status) {
      const critical = status.findings.filter((f) => f.severity === "critical").length;
      const link = h("a", { href: "#cluster" }, "See what is wrong");
      show(element, critical ? [`Headcount has ${counted(critical, "critical problem")}. Tell your administrator. `, link] : []);
    }
    await pause(watchMs);
  }
}
