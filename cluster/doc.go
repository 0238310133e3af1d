// Package cluster decides who belongs to a cluster and which node holds which
// shard.
//
// # Promise
//
// [Machine] is the state machine of the cluster group, the one extra Raft group
// beside the shards. Its [State] is the only truth about settings, nodes and
// placement; every node of the cluster holds it. [Plan] computes the next moves
// of replicas; docs/design/SHARDING.md has their steps. [Room.Spread] and [Relieves]
// say when a further shard would help. [Gossip] hints at who
// is alive; nothing here or elsewhere changes a Raft configuration or a
// placement because of it.
//
// # Life of a node
//
//	            AddNode                caught up in every group
//	(unknown) ──────────> joining ───────────────────────────────> member
//	                         │                                       │
//	                         └───────────────> leaving <─────────────┘
//	                            MarkLeaving       │ out of every group
//	                                              └──────────────────> (unknown)
//	                                                RemoveNode
//
// A joining node gets replicas, first as a nonvoter. A leaving node gives its
// replicas to others.
//
// # Invariants
//
//	a node ID stands for one instance (one data directory) as long as it is known
//	Revision grows by one with every command that is not refused
//	incarnation, hash key, first shards and bucket width never change
//	shards are only added, a child after its parent, and only the last child may be new
//
// # Concurrency
//
// A [State] is immutable: commands make a new one. [Machine.State] is an atomic
// load and may be called from anywhere.
package cluster
