package replica

import (
	"context"
	"log/slog"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/clock"
	"headcount/node/internal/datadir"
	"headcount/node/internal/document"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/write"
	"headcount/raftgroup"
)

// Env is what all replicas of a node are given.
type Env struct {
	Self              string // the node's ID
	Raft              raftgroup.Config
	OutboxMemoryBytes int64 // 0: memory keeps all of the outbox

	Dir      *datadir.Dir
	Document *document.Keeper
	Clock    *clock.Clock
	Peers    *peers.Peers
	Groups   *groups.Groups
	Cluster  Cluster

	// Schedule returns the schedule of the ticks, nil if there is none.
	Schedule func() Schedule
	// OutboxRoom returns by how many bytes a shard's outbox can grow before its disks refuse additions; the result is not
	// positive while any node may refuse them.
	OutboxRoom func(shard uint32) int64
	// Duties run on every shard's leader, beside its own. ShardZeroDuties are what one node does for the whole cluster:
	// the leader of shard 0, which every cluster has.
	Duties, ShardZeroDuties []Duty

	Fatal  func(error)
	Logger *slog.Logger

	gate write.ByLane[write.Gate]
}

// Duty is a task that runs on a leader. Its context ends when the leadership does.
type Duty func(context.Context, *Replica)

// Cluster sends requests to the cluster group's leader. *topology.Topology implements it.
type Cluster interface {
	// Propose has a command committed, and waits until this node has stored the document with it.
	Propose(context.Context, cluster.Command) error
	// Sync waits until this node has stored all that is committed.
	Sync(context.Context) error
}

// Owner is the node's part of the shard that a replica belongs to. It outlives the replica.
type Owner interface {
	// IsLed reports whether the shard has had a leader for so long that a healthy replica has caught up.
	IsLed() bool
	// Advanced is called after each entry. It must be cheap.
	Advanced()
	// Changed is called instead of Advanced when more has changed for readers: the machine's shape, or whether the replica
	// serves.
	Changed()
	// StopsAnswering is called just before the replica stops answering reads, because it is behind. It has every write from
	// before asOf.
	StopsAnswering(asOf time.Time)
	// Vacates is called before the replica frees its memberships to install a snapshot.
	Vacates()
	// Adopt is called while the replica applies a split: see [fsm.Machine.OnSplit]. It must call [Replica.BeginSplit] first.
	Adopt(parent *Replica, child uint32, build func() *fsm.Machine)
	// Halved is called when a state that was divided for a split is garbage.
	Halved()
}
