const lagMax = 10000; // entries
const outboxAgeMax = 60; // seconds

// attention lists what is wrong in a reply to GET /cluster, the worst first: how bad, what, and what to do.
export function* attention({ cluster, nodes, shards, warnings = [], placement = [] }) {
  const silent = nodes.filter((n) => !n.alive);
  if (2 * silent.length >= nodes.length) {
    yield ["bad", "This node hears no majority", "Start the missing nodes, or mend the network. If their data is lost, see headcount recover."];
  }
  for (const s of shards.filter((s) => !s.leader)) {
    yield ["bad", `Shard ${s.shard} has no leader and takes no writes`, "An election takes seconds, and a majority of its replicas."];
  }
  for (const n of silent) {
    yield ["bad", `${n.id} does not answer`, `Start it, or read its log. If it is gone for good: headcount leave --force ${n.id}`];
  }
  for (const n of nodes.filter((n) => n.notReady)) yield ["bad", `${n.id} is not ready`, n.notReady.join("; ")];
  const isFull = (text) => text.startsWith("memory is full");
  const full = nodes.flatMap((n) => n.warnings ?? []).find(isFull);
  if (full) yield ["bad", "No memberships are taken", full];
  for (const s of shards) {
    if (s.postgresFailure) {
      yield ["warn", `PostgreSQL takes nothing of shard ${s.shard}`, `Mend this before the outbox is full: ${s.postgresFailure}`];
    } else if (s.outboxOldestSeconds > outboxAgeMax) {
      yield ["warn", `PostgreSQL is behind with shard ${s.shard}`, "If the outbox keeps growing, look at PostgreSQL's disk and locks."];
    }
    for (const r of s.replicas.filter((r) => r.lag > lagMax)) {
      yield ["warn", `${r.node} is behind with shard ${s.shard}`, "Look at its disk and processors."];
    }
  }
  for (const text of placement) yield ["warn", "Placement", text];
  if (cluster.diverged) yield ["warn", "Replicas have differed", "They heal by themselves. Test the node's memory, or report a bug."];
  for (const text of warnings) yield ["warn", "Clocks", text];
  for (const n of nodes) for (const text of n.warnings ?? []) if (!isFull(text)) yield ["warn", n.id, text];
  if (new Set(nodes.filter((n) => n.alive).map((n) => n.release)).size > 1) {
    yield ["warn", "The nodes run different releases", "Finish the upgrade, one node after the other."];
  }
}
