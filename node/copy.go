package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/replica"
	"headcount/pg/compare"
	"headcount/pg/pgurl"
)

// Copier copies a shard's outbox to PostgreSQL. It is called when this node becomes the shard's leader and must return soon
// after ctx ends, which is when the leadership ends. The calls for different shards run concurrently.
type Copier func(ctx context.Context, incarnation string, shard uint32, outbox *Outbox)

// Outbox is a shard leader's view of its outbox, for one leadership: what PostgreSQL has yet to get.
type Outbox = replica.Outbox

// copyOutbox runs [Options.Copy] for a shard while this node leads it.
func (n *Node) copyOutbox(ctx context.Context, r *replica.Replica) {
	var beside sync.WaitGroup
	defer wait.For(&beside)
	switch {
	case n.options.Copy != nil:
		beside.Go(func() { r.MeasureOutbox(ctx) })
		n.options.Copy(ctx, n.document.Newest().Birth.Incarnation, r.Shard, r.Outbox())
	case r.Machine.Stats().Settings.OutboxBytesMax > 0:
		beside.Go(func() { r.MeasureOutbox(ctx) })
		n.logger.Error("this node has no PostgreSQL (postgres.url, HEADCOUNT_POSTGRES_URL), but the cluster copies to one: "+
			"this shard's writes wait in the outbox while this node leads the shard", "shard", r.Shard)
	}
}

// Census returns the counts that a snapshot of the table in PostgreSQL should have. The snapshot must have been taken before
// the call. cursors says, by shard, up to which log index the snapshot has the writes; nil means that it has all. The error
// is a *Refused or a *Behind, or a *NotApplied while this node is in no cluster.
func (n *Node) Census(ctx context.Context, cursors []uint64) (compare.Census, error) {
	return n.checks.Census(ctx, cursors)
}

// explainCopy adds why a shard that this node leads is not being copied, if it is not.
func (n *Node) explainCopy(shard uint32, c *Copied) {
	switch {
	case c.OutboxOldestSeconds > 1 && n.options.Connections.Shortage() == pgurl.Starved: // the copy may still wait in a pooler's queue
		c.PostgresFailure = pgurl.ErrStarved.Error()
	case n.options.CopyFailure != nil:
		c.PostgresFailure = n.options.CopyFailure(shard)
	case c.OutboxRows > 0:
		c.PostgresFailure = "node " + n.options.Self.ID + " leads the shard and has no PostgreSQL URL"
	}
	if n.options.CopyWait != nil {
		c.PostgresWait = n.options.CopyWait(shard)
	}
}

// shareConnections has this node's pools give way while any node lacks connections to PostgreSQL, until ctx ends.
func (n *Node) shareConnections(ctx context.Context) {
	budget := n.options.Connections
	if budget == nil {
		return
	}
	var previous pgurl.Shortage
	wait.Every(ctx, 250*time.Millisecond, func() {
		worst := budget.Shortage()
		for id := range n.document.Newest().Nodes {
			if report, fresh := n.peers.Latest(id); fresh {
				worst = max(worst, report.Shortage)
			}
		}
		if worst > previous {
			n.logger.Warn(`PostgreSQL or its pooler is short of connections, so this node closes those that it can spare: `+
				"see docs/POSTGRES.md#number-of-connections", "readersRefused", worst >= pgurl.Starved)
		}
		previous = worst
		budget.Apply(ctx, worst)
	})
}

// postgresError says why this node could not copy a shard if it led one.
func (n *Node) postgresError() error {
	switch {
	case n.document.Newest().Settings.OutboxBytesMax == 0:
	case n.options.Copy == nil:
		return errors.New("the node has no PostgreSQL URL")
	case n.options.PostgresError != nil:
		return n.options.PostgresError()
	}
	return nil
}

// Throttle records the additions of a request that was applied up to version. To keep the copy within postgres.lag_max, the
// request's sender should wait while isAhead returns true. isAhead is nil if the sender need not wait at all.
func (n *Node) Throttle(version []ShardIndex, additions int) (isAhead func() bool) {
	return n.throttle.Add(version, additions)
}

func (n *Node) lagMax() time.Duration {
	return time.Duration(n.document.Newest().Settings.LagSecondsMax) * time.Second
}

// copyProgress returns, by the leaders' last reports, the index that the copy has passed in each shard, and whether the copy
// of any shard is failing.
func (n *Node) copyProgress() (passed map[uint32]uint64, failing bool) {
	state := n.document.Newest()
	passed = make(map[uint32]uint64)
	for _, report := range n.health.Reports(state) {
		for shard := range uint32(state.ShardCount()) {
			if g := report.Groups[groups.ShardName(shard)]; g.Copied != nil {
				passed[shard] = max(passed[shard], g.Passed)
				failing = failing || g.Copied.PostgresFailure != ""
			}
		}
	}
	return passed, failing
}
