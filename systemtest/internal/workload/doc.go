//go:build linux

// Package workload writes to a cluster, records the acknowledged writes, and compares the cluster with them.
//
// [Start] runs a load of mixed writes over all nodes. Each writer owns its users, sends one write at a time, and
// repeats it on the next node until it is acknowledged, so at the end the plain map of acknowledged writes, the
// [Model], is the truth. [Verify] then checks on every node that the counts equal the model's, that sampled users
// have the model's memberships, that replicas at equal index have equal digests, and that the table in PostgreSQL
// equals the model row for row.
//
// One rule keeps the model exact. A write without a reply may take effect at any later time (a stopped node finds
// it in its socket when it goes on). Writes that only ever lengthen an expiry do not mind; deletes do. So a user
// with a write of unknown outcome is never deleted from, and a user with a delete of unknown outcome is never
// written again.
//
// Four more checks run beside a load:
//
//   - [StartHistories] has clients write and read the same users at the same time, each operation once. Their
//     histories must be linearizable; an operation of unknown outcome may take effect at any time after its call,
//     or never.
//   - [WatchCounts] wants every count of a ready node to have been true within its stated age.
//   - [WatchLists] wants no member list to have a user who was erased, removed or opted out before the request.
//   - [Load.WantProgress] wants the healthy nodes to serve while a fault lasts.
//
// [StartChurn] changes further segments beside a load, for readers of the feed.
//
// [StartProbe] and [Probe] count the requests that fail, and measure how long they take.
//
// [MustWrite] and [WriteMany] make writes without a load.
package workload
