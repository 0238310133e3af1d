import { duration, unknown } from "./cluster-format.js";
import { counted, h } from "./dom.js";

// What a replica can be, in the order of the legend. Each has a sign, since colour alone does not tell them apart.
const signs = { leader: "●", follower: "○", candidate: "?", learner: "◌", arriving: "↓", departing: "↑", missing: "✕" };
/** @typedef {keyof typeof signs} Kind */

/** @type {Record<string, Kind | undefined>} */
const roles = { candidate: "candidate", nonvoter: "learner" };

const brief = new Intl.NumberFormat([], { notation: "compact" });

/** membershipsOf returns those of the replica that is furthest, if any answers. */
export const membershipsOf = (/** @type {Cluster.Shard} */ s) => s.replicas.find((r) => r.lag === 0)?.memberships;

/**
 * shardGrid has a row for each shard and a column for each node.
 * @param {Cluster.Status} status
 */
export function shardGrid({ nodes, shards, copy, findings }) {
  const kinds = shards.map((s) => nodes.map((n) => kindsOf(s, n)));
  const present = new Set(kinds.flat(2));
  /** @type {(s: Cluster.Shard, id: string) => boolean} */
  const isLate = (s, id) => findings.some((f) => f.code === "replica-behind" && f.node === id && f.shards?.includes(s.shard));
  const head = h("tr", {},
    h("th", {}, "Shard"),
    nodes.map((n) => h("th", { class: n.alive ? "node" : "node bad" }, h("span", {}, n.id))),
    h("th", {}, "State"),
    h("th", { class: "number" }, "Memberships"),
    copy ? h("th", { class: "number" }, "PostgreSQL lag") : []);
  const rows = shards.map((s, i) => h("tr", {},
    h("th", { scope: "row" }, `${s.shard}`),
    nodes.map((n, j) => h("td", { class: isLate(s, n.id) ? "node late" : "node", "data-title": n.id }, replica(kinds[i][j], s.replicas.find((r) => r.node === n.id)?.lag))),
    h("td", { "data-title": "State" }, state(s, kinds[i].flat())),
    h("td", { class: "number", "data-title": "Memberships" }, membershipsOf(s)?.toLocaleString() ?? unknown()),
    copy ? h("td", { class: "number", "data-title": "PostgreSQL lag" }, outbox(s)) : []));
  const legend = /** @type {Kind[]} */ (Object.keys(signs)).filter((kind) => present.has(kind));
  return h("div", {},
    h("p", { class: "legend note" }, legend.map((kind) => h("span", {}, h("span", { class: `replica ${kind}` }, sign(kind)), " ", kind))),
    h("div", { class: nodes.length > 7 ? "shards crowded" : "shards", role: "region", "aria-label": "Shards by nodes", tabindex: 0 },
      h("table", {}, h("thead", {}, head), h("tbody", {}, rows))),
    h("p", { class: "note" }, "Each shard holds a part of the users. Its leader takes the writes, and its followers keep copies."),
    h("p", { class: "note lag" }, aboutLag(shards)));
}

/**
 * aboutLag explains the negative numbers in the grid with the first of them, and says nothing if there is none.
 * @param {Cluster.Shard[]} shards
 */
function aboutLag(shards) {
  const lag = shards.flatMap((s) => s.replicas.filter((r) => r.node !== s.leader)).find((r) => r.lag > 0)?.lag;
  if (!lag) return [];
  return `−${brief.format(lag)} means that a copy is ${entriesBehind(lag)} in the shard’s log. ` +
    "Small numbers are normal while writes arrive, because the nodes report at different moments.";
}

const entriesBehind = (/** @type {number} */ lag) => `${lag.toLocaleString()} ${lag === 1 ? "entry" : "entries"} behind`;

/**
 * kindsOf says what a node has of a shard: nothing, one kind, or a leader and its move. It starts from where the
 * replicas belong, because a node that does not answer reports none.
 * @type {(s: Cluster.Shard, n: Cluster.Node) => Kind[]}
 */
function kindsOf(s, { id, alive }) {
  const held = s.replicas.find((r) => r.node === id);
  const stays = s.voters.includes(id);
  if (!held && !stays && !s.departing?.includes(id)) return [];
  if (!alive) return ["missing"];
  /** @type {Kind[]} */
  const move = !stays ? ["departing"] : s.arriving?.includes(id) || (s.new && !held) ? ["arriving"] : [];
  if (s.leader === id) return ["leader", ...move];
  if (move.length) return move;
  return [held ? roles[held.role] ?? "follower" : "missing"];
}

const sign = (/** @type {Kind} */ kind) => h("span", { "aria-hidden": "true" }, signs[kind]);

/** @type {(kinds: Kind[], lag: number | undefined) => import("./dom.js").Children} */
function replica(kinds, lag) {
  if (!kinds.length) return [];
  const behind = lag && kinds[0] !== "leader" ? entriesBehind(lag) : "";
  return h("span", { class: `replica ${kinds[0]}`, title: [...kinds, behind].filter(Boolean).join(", ") },
    kinds.map(sign),
    h("span", { class: "word" }, " ", kinds[0]),
    behind ? h("span", { class: "behind", role: "img", "aria-label": behind }, ` −${brief.format(lag ?? 0)}`) : []);
}

/** @type {(s: Cluster.Shard, kinds: Kind[]) => import("./dom.js").Children} */
function state(s, kinds) {
  const missing = kinds.filter((kind) => kind === "missing").length;
  const faults = [s.leader ? "" : "no leader", missing ? `${missing} missing` : ""].filter(Boolean);
  const changes = [s.new ? "new" : "", s.splitting ? "splitting" : "", s.arriving || s.departing ? "moving" : ""].filter(Boolean);
  if (faults.length) return h("span", { class: "bad" }, [...faults, ...changes].join(", "));
  return changes.length ? h("span", { class: "info" }, changes.join(", ")) : h("span", { class: "faint" }, "all copies in place");
}

/** @param {Cluster.Shard} s */
function outbox(s) {
  if (!s.leader) return unknown(); // only the leader reports it
  const waiting = counted(s.outboxRows, "row") + (s.outboxRows ? `, ${duration(s.outboxOldestSeconds)}` : "");
  if (s.postgresFailure) return h("span", { class: "bad", title: s.postgresFailure }, `failing: ${waiting}`);
  return s.postgresWait ? [waiting, h("div", { class: "note" }, s.postgresWait)] : waiting;
}
