const lagMax = 10000; // entries
const outboxAgeMax = 60; // seconds

// attention lists what is wrong in a reply to GET /cluster, the worst first: how bad, what, and what to do.
export function* attention({ cluster, nodes, shards, warnings = [], placement = [] }) {
  const silent = nodes.filter((n) => !n.alive);
  if (2 * silent.length >= nodes.length) {
    yield ["bad", "This node cannot reach a majority of the nodes", "Start the missing nodes, or repair the network. If their data is lost, see headcount recover."];
  }
  for (const s of shards.filter((s) => !s.leader)) {
    yield ["bad", `Shard ${s.shard} has no leader and takes no writes`, "An election takes a few seconds. If this lasts longer, check that a majority of its replicas is running."];
  }
  for (const n of silent) {
    yield ["bad", `${n.id} does not answer`, `Start it, or read its log. If it is gone for good: headcount leave --force ${n.id}`];
  }
  for (const n of nodes.filter((n) => n.notReady)) yield ["bad", `${n.id} is not ready`, n.notReady.join("; ")];
  const isFull = (text) => text.startsWith("memory is full");
  const full = nodes.flatMap((n) => n.warnings ?? []).find(isFull);
  if (full) yield ["bad", "New and renewed memberships are refused", full];
  for (const s of shards) {
    if (s.postgresFailure) {
      yield ["warn", `Copying shard ${s.shard} to PostgreSQL is failing`, `Fix this before the outbox is full: ${s.postgresFailure}`];
    } else if (s.outboxOldestSeconds > outboxAgeMax) {
      yield ["warn", `Copying shard ${s.shard} to PostgreSQL is lagging`, "If the outbox keeps growing, look at PostgreSQL's disk and locks."];
    }
    for (const r of s.replicas.filter((r) => r.lag > lagMax)) {
      yield ["warn", `The replica of shard ${s.shard} on ${r.node} is lagging`, "Look at its disk and processors."];
    }
  }
  for (const text of placement) yield ["warn", "Placement", text];
  if (cluster.diverged) yield ["warn", "A replica has diverged from the others", "It is repaired automatically. The cause is faulty memory or a bug: test the node's memory, or report it."];
  for (const text of warnings) yield ["warn", "Clocks", text];
  for (const n of nodes) for (const text of n.warnings ?? []) if (!isFull(text)) yield ["warn", n.id, text];
  if (new Set(nodes.filter((n) => n.alive).map((n) => n.release)).size > 1) {
    yield ["warn", "The nodes run different releases", "Finish the upgrade, one node after the other."];
  }
}
