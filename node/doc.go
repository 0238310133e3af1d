// Package node is one running node of a cluster. It wires the parts under node/internal together, routes writes to
// their shards, and answers reads, readiness, status and backups from them.
//
// # Parts
//
// No part knows the [Node]. Each imports only parts above it, and its package comment has its guarantees.
//
//	fault       the ways in which a request fails
//	life        the node's life cycle
//	clock       the cluster's time, which a wrong clock does not change
//	datadir     the data directory and its identity
//	document    the cluster's document, and which view of it a decision may use
//	write       batching, forwarding and proposing writes, each at most once
//	mirror      the counts of shards that other nodes hold
//	reconcile   the next change to the voters of a Raft group
//	peers       the other nodes: addresses, reports, versions
//	groups      opening the node's Raft groups, and healing damaged ones
//	members     changes to the document: creating the cluster, joins, leaves, settings, moves
//	replica     one shard's copy, and what its leader does
//
// # Shards
//
// A node has a [shard] for each one of the cluster, and in it a replica, a mirror, or for a while both. The [core] is
// the list of them by one document.
//
//	holding.go, split.go    open, heal and delete the replica as the document says; make a child's at a split
//	mirror.go               keeps the mirror whenever the replica does not serve
//
// docs/SHARDING.md says how replicas move and shards split.
//
// # Writes
//
//	Node.Write ─> core.shardOf ─> the shard's write.Batcher ─> its leader's write.Proposer ─> Raft ─> every fsm.Machine
//
// # Reads
//
//	freshness.go, readindex.go   wait until the node is as fresh as a [Read] asks; waiting.go says for what
//	sum.go                       chooses shards that hold every user once, also during a split
//	counts.go, read.go           counts, from memory
//	query.go                     all that needs the users themselves, from this node's replica or another's
//	scans.go                     the queue of the heavy ones among them: overlaps and audiences
//
// # Failures
//
//	no leader, queue full, outbox full    [NotApplied]: the write had no effect and never will
//	leadership or reply lost, time over   [Unknown]: it may have had its effect; repeating is safe
//	a log write fails or stalls           the process ends: what is on disk is no longer known
//	a replica falls behind                reads that ask for more wait, then fail with [Behind]
//	another process has the same data     one of the two ends: see package peers
//	a replica's data is damaged           it has no vote until the others have sent it anew: see package groups
//
// # Concurrency
//
// Every method of [Node] may be called from any goroutine. [Node.Close] stops and waits for everything that [Open]
// started.
package node
