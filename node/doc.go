// Package node is one running node of a cluster. It wires the parts under node/internal together, admits writes and
// routes them to their shards, and forwards reads and questions of health to the part that answers them.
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
//	fitness     whether a node is fit to lead, and who leads in its place
//	reconcile   the next change to the voters of a Raft group
//	peers       the other nodes: addresses, reports, versions
//	groups      opening the node's Raft groups, and healing damaged ones
//	handover    measuring this node, and taking leaderships and clients off it while it is unfit
//	topology    changes to the document: creating the cluster, joins, leaves, settings, moves
//	replica     one shard's copy, and what its leader does
//	shards      a replica or a mirror of every shard, and the routing of users to them
//	read        all reads and backups, with a file for each question
//	audiences   saving audiences, and the passes that count them
//	capacity    the memory of all nodes: refusing writes, room for moves, asking for splits
//	diskroom    the disks of all nodes: refusing writes, and freeing this node's
//	checks      comparing the cluster with its copy in PostgreSQL
//	uploads     the leases of uploads, and their end
//	replace     emptying and replacing a segment in all shards, and removing drafts
//	resync      making the cluster equal to PostgreSQL
//	health      readiness, findings and vitals
//	throttle    which bulk senders wait for the copy
//
// # Requests
//
//	a write       write.go ─> shards.Core.ShardOf ─> write.Batcher ─> the leader's write.Proposer ─> Raft ─> fsm.Machine
//	a count       read.go ─> internal/read/counts.go ─> a replica or a mirror of each shard, in this node's memory
//	an audience   read.go ─> internal/read/audience.go ─> internal/read/query.go ─> a replica of each shard, here or
//	              on another node (peers.KindAudience) ─> fsm.Machine.Audience
//
// # Files
//
//	node.go, options.go, diskfull.go       the order of start-up and shutdown
//	lists.go, uploads.go                   whole segments
//	membership.go, settings.go, split.go   changes to the cluster
//	status.go, metrics.go, report.go       what the node tells operators, and other nodes
//	copy.go, resync.go, seat.go            PostgreSQL
//	rebuild.go, recover.go                 a new cluster from a backup or from data directories
//	share.go, recover_backup.go            the same, if no one node can hold all shards
//
// # Failures
//
//	no leader, queue full, outbox full    [NotApplied]: the write had no effect and never will
//	leadership or reply lost, time over   [Unknown]: it may have had its effect, or may yet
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
