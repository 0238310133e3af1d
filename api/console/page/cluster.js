// The cluster view shows GET /cluster and judges nothing: what is wrong is what the nodes list as findings.
import { get } from "./api.js";
import { findingList, verdict } from "./cluster-findings.js";
import { duration, unknown, whole } from "./cluster-format.js";
import { nodeTable } from "./cluster-nodes.js";
import { membershipsOf, shardGrid } from "./cluster-shards.js";
import { remember } from "./cluster-trends.js";
import { h, instant, show } from "./dom.js";
import { percent } from "./figures.js";
import { noteStatus } from "./health.js";

// A reply is out of date after this long, also while a request hangs or the tab is hidden.
const freshMs = 6000;

/** @returns {import("./main.js").View} */
export function clusterView() {
  const headline = h("div", { role: "status" });
  const details = h("div", { class: "cluster" });
  let timer = 0;

  function doubt() {
    show(headline, verdict(undefined));
    details.classList.add("outdated");
  }

  /** @param {AbortSignal} signal */
  async function refresh(signal) {
    /** @type {Cluster.Status} */
    const status = await get("cluster", { signal });
    if (!status.cluster.incarnation) {
      doubt();
      return get("readyz"); // which fails, and says what the node waits for
    }
    remember(status.nodes);
    noteStatus(status);
    show(details, describe(status));
    show(headline, verdict(status, !!details.querySelector(".bad, .warn")));
    details.classList.remove("outdated");
    clearTimeout(timer);
    timer = setTimeout(doubt, freshMs);
  }

  return {
    title: "Cluster",
    content: [headline, details],
    refresh: (signal) => refresh(signal).catch((error) => {
      doubt();
      throw error;
    }),
    close: () => clearTimeout(timer),
  };
}

/** @param {Cluster.Status} status */
function describe(status) {
  const { cluster, answeredBy, nodes, tick } = status;
  return [
    findingList(status.findings),
    facts("totals", totals(status)),
    h("h2", {}, "Nodes"),
    nodeTable(status),
    h("h2", {}, "Shards"),
    shardGrid(status),
    h("h2", {}, "Details"),
    facts("particulars", {
      "Cluster": cluster.name,
      "Leader of the cluster": cluster.leader || "nobody",
      "Node that gave this status": answeredBy,
      "Counts last recorded (tick)": instant(tick.last),
      "Counts next recorded": instant(tick.next),
      "Last scheduled backup": instant(Math.max(...nodes.map((n) => n.backup?.at ?? 0))),
    }),
  ];
}

/** @type {(kind: string, values: Record<string, import("./dom.js").Children>) => HTMLElement} */
const facts = (kind, values) => h("dl", { class: kind }, Object.entries(values).map(([name, value]) => h("div", {}, h("dt", {}, name), h("dd", {}, value))));

/**
 * sum is unknown if one of its parts is.
 * @param {(number | undefined)[]} parts
 */
const sum = (parts) => (parts.every((n) => n !== undefined) ? whole(parts.reduce((a, b) => a + b, 0)) : unknown());

/** @type {(some: unknown[], all: unknown[]) => HTMLElement} */
const outOf = (some, all) => h("span", some.length < all.length ? { class: "bad" } : {}, `${some.length} of ${all.length}`);

/** @param {Cluster.Status} status */
function totals({ nodes, shards, copy }) {
  const alive = nodes.filter((n) => n.alive);
  return {
    "Nodes that answer": outOf(alive, nodes),
    "Shards with a leader": outOf(shards.filter((s) => s.leader), shards),
    "Writes a second": sum(alive.map((n) => n.vitals?.writesPerSecond)),
    "Memberships stored": sum(shards.map(membershipsOf)),
    "Copy in PostgreSQL": copy ? copyState(copy, shards.some((s) => s.postgresFailure)) : h("span", { class: "faint" }, "none"),
  };
}

/** @type {(copy: NonNullable<Cluster.Status["copy"]>, failing: boolean) => HTMLElement[]} */
function copyState({ state, catchUpSeconds, outboxUsed = 0, outboxFullSeconds }, failing) {
  if (state === "current" && !failing) return [h("span", {}, "up to date")];
  const remarks = [
    catchUpSeconds && `about ${duration(catchUpSeconds)} to catch up`,
    outboxUsed && `outbox of waiting changes ${percent(Math.min(outboxUsed, 1), 1)} full`,
    outboxFullSeconds && `room for about ${duration(outboxFullSeconds)}`,
  ];
  return [h("span", { class: failing || outboxUsed >= 1 ? "bad" : "warn" }, failing ? "failing" : state.replaceAll("-", " ")), ...remarks.flatMap((text) => (text ? [h("small", {}, text)] : []))];
}
