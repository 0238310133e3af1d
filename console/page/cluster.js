import { get } from "./api.js";
import { attention } from "./attention.js";
import { counted, h, instant, show, table } from "./dom.js";

export function clusterView() {
  const problems = h("ul", { class: "attention", "aria-label": "What needs attention", "aria-live": "polite" });
  const details = h("div");
  return {
    title: "Cluster",
    content: [problems, details],
    async refresh() {
      const status = await get("cluster");
      if (!status.cluster.incarnation) return get("readyz"); // which fails, and says what the node waits for
      const items = [...attention(status)].map(([level, what, remedy]) => h("li", { class: level }, h("strong", {}, what), h("div", {}, remedy)));
      show(problems, items.length ? items : h("li", { class: "good" }, "Nothing needs attention."));
      show(details, describe(status));
    },
  };
}

function describe({ cluster, answeredBy, nodes, shards, tick, postgres }) {
  const lastBackup = Math.max(...nodes.map((n) => n.backup?.at ?? 0));
  return [
    h("p", { class: "faint" }, `${cluster.name}, as ${answeredBy} sees it. Led by ${cluster.leader || "nobody"}.`),
    h("h2", {}, "Nodes"),
    table("Nodes", ["Node", "Health", "State", "Address", "Clock", "Release", "Version"], nodes.map(nodeRow)),
    h("h2", {}, "Shards"),
    table("Shards", ["Shard", "Leader", "Replicas", "Entries behind", "Memberships"], shards.map(shardRow)),
    h("h2", {}, "PostgreSQL"),
    postgres.configured ? table("Outbox", ["Shard", "Copy", "Oldest row", "Rows waiting"], shards.map(outboxRow)) : h("p", {}, "Not configured: users are not copied."),
    h("h2", {}, "Schedules"),
    h("p", {}, `Last tick: ${instant(tick.last)}. Next: ${instant(tick.next)}. Last scheduled backup: ${instant(lastBackup)}.`),
  ];
}

const marked = (level, text) => h("span", { class: level }, text);

function nodeRow(n) {
  if (!n.alive) return [n.id, marked("bad", "no answer"), n.state, n.http, "–", "–", "–"];
  const health = n.notReady ? marked("warn", "not ready") : marked("good", "ready");
  return [n.id, health, n.state, n.http, `${n.clockOffsetMs > 0 ? "+" : ""}${n.clockOffsetMs} ms`, n.release ?? "–", `${n.version}`];
}

function shardRow(s) {
  const nodes = [...s.voters.map((id) => (s.arriving?.includes(id) ? `${id} (arriving)` : id)), ...(s.departing ?? []).map((id) => `${id} (departing)`)];
  const behind = s.replicas.filter((r) => r.lag > 0).map((r) => `${r.node}: ${r.lag.toLocaleString()}`);
  return [`${s.shard}`, s.leader || marked("bad", "none"), nodes.join(", "), behind.join(", ") || "none", s.replicas.find((r) => r.lag === 0)?.memberships ?? 0];
}

function outboxRow(s) {
  const state = s.postgresFailure || !s.leader ? marked("bad", "stopped") : marked("good", "running");
  return [`${s.shard}`, state, s.outboxRows ? counted(s.outboxOldestSeconds, "second") : "–", s.outboxRows];
}
