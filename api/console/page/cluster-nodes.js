import { colourOf } from "./cluster-findings.js";
import { bytes, duration, latency, unknown, whole } from "./cluster-format.js";
import { trends } from "./cluster-trends.js";
import { counted, h, svg } from "./dom.js";

/**
 * @typedef {object} Column
 * @property {string} title
 * @property {(vitals: Cluster.Vitals, id: string) => import("./dom.js").Children} cell
 */

const explanation = "A node’s writes are the ones that clients send to it. Its latency and lag are measured on the shards that it leads. " +
  "99% of commits are faster than the p99. The charts cover up to five minutes, with the same scale for all nodes.";

const note = (/** @type {string} */ text) => h("div", { class: "note" }, text);

/**
 * nodeTable has a row of vitals for each node.
 * @param {Cluster.Status} status
 */
export function nodeTable(status) {
  const columns = columnsOf(status);
  return h("div", {},
    h("table", { class: "nodes", "aria-label": "Nodes" },
      h("thead", {}, h("tr", {}, h("th", {}, "Node"), columns.map((c) => h("th", {}, c.title)))),
      h("tbody", {}, status.nodes.map((n) => h("tr", {}, identity(n), vitalCells(n, columns))))),
    h("p", { class: "note" }, explanation));
}

/** @param {Cluster.Node} n */
function identity(n) {
  const [colour, health] = !n.alive ? ["bad", "no answer"] : n.notReady ? ["warn", "not ready"] : ["good", "ready"];
  const states = [health, n.state !== "member" && n.state, n.drained && "drained"].filter(Boolean);
  return h("th", { scope: "row" },
    h("div", {}, h("strong", {}, n.id), " ", h("span", { class: `health ${colour}` }, states.join(", "))),
    note(n.zone ? `${n.http} · ${n.zone}` : n.http),
    note(n.release ? "release " + n.release : ""));
}

/** @type {(n: Cluster.Node, columns: Column[]) => HTMLElement[]} */
function vitalCells({ id, alive, vitals }, columns) {
  if (vitals) return columns.map((c) => h("td", { "data-title": c.title }, c.cell(vitals, id)));
  const why = alive ? "This node reports no measurements: it is starting, or is stalled." : "There are no measurements until this node answers.";
  return [h("td", { colspan: columns.length, class: "faint" }, why)];
}

/** @type {(status: Cluster.Status) => Column[]} */
function columnsOf({ findings, shards, copy }) {
  const writes = trends((v) => v.writesPerSecond, 10);
  const commits = trends((v) => v.commit?.p99Ms, 10);
  const lags = trends((v) => v.postgres?.seconds, 10);
  const leads = (/** @type {string} */ id) => shards.some((s) => s.leader === id);

  /** @type {(id: string, ...codes: string[]) => string} */
  function colour(id, ...codes) {
    const found = findings.find((f) => f.node === id && codes.includes(f.code));
    return found ? colourOf(found) : "info";
  }

  /** @type {Column[]} */
  const columns = [
    { title: "Writes a second", cell: (v, id) => [h("div", {}, whole(v.writesPerSecond)), writes(id)] },
    {
      title: "Commit latency",
      cell: ({ commit }, id) => [
        h("div", {}, commit ? [latency(commit.p99Ms), h("span", { class: "note" }, " p99")] : unknown()),
        commits(id),
        note(commit ? `median ${latency(commit.medianMs)}` : leads(id) ? "no commits lately" : "leads no shard"),
      ],
    },
    { title: "Memory", cell: (v, id) => memory(v.memory, colour(id, "memory-full", "memory-low")) },
    { title: "Disk", cell: (v, id) => (v.disk ? disk(v.disk, colour(id, "disk-low")) : unknown()) },
  ];
  if (!copy) return columns;
  return [...columns, {
    title: "PostgreSQL lag",
    cell: ({ postgres }, id) => [
      h("div", {}, postgres ? duration(postgres.seconds) : unknown()),
      lags(id),
      note(postgres ? `${counted(postgres.rows, "row")} waiting` : "leads no shard"),
    ],
  }];
}

/** @type {(use: Cluster.Vitals["memory"], colour: string) => Element[]} */
function memory({ membershipsBytes, budgetBytes, processBytes, limitBytes }, colour) {
  const process = processBytes ? `process ${bytes(processBytes)}${limitBytes ? ` of ${bytes(limitBytes)}` : ""}` : "";
  return [
    h("div", {}, bytes(membershipsBytes), h("span", { class: "note" }, budgetBytes ? ` of ${bytes(budgetBytes)}` : " of memberships")),
    budgetBytes ? meter("Memberships against their budget", membershipsBytes / budgetBytes, colour) : h("div", { class: "note unmetered" }, "no limit"),
    note(process),
  ];
}

/** @type {(use: NonNullable<Cluster.Vitals["disk"]>, colour: string) => Element[]} */
function disk({ freeBytes, sizeBytes }, colour) {
  const used = 1 - freeBytes / sizeBytes;
  return [
    h("div", {}, bytes(freeBytes), h("span", { class: "note" }, " free")),
    meter("Disk in use", used, colour),
    note(`${Math.round(100 * used)}% of ${bytes(sizeBytes)} used`),
  ];
}

/** @type {(name: string, share: number, colour: string) => Element} */
function meter(name, share, colour) {
  const percent = Math.min(Math.round(100 * share), 100);
  return svg("svg", { class: `vital-meter ${colour}`, role: "meter", "aria-label": name, "aria-valuenow": percent },
    svg("rect", { width: "100%" }), svg("rect", { width: `${percent}%` }));
}
