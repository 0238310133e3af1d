package replica

import (
	"context"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// commandAwaitedMax is how many seconds the log may end with one of Raft's own entries.
const commandAwaitedMax = 60

// allowPurges writes the entries that the replicas' purges need, until ctx ends. This node leads the shard.
func (r *Replica) allowPurges(ctx context.Context) {
	r.copyIdleAt.Store(0)
	wait.Every(ctx, purgeCheckEvery, func() {
		now, certain := r.Clock.Certain()
		if !certain {
			return
		}
		h, keep := r.Machine.Horizon(), r.purgeSchedule().windowSeconds()
		before := now - keep
		// postgres.window_max counts only up to when PostgreSQL was seen to have the window, which must outlast an outage.
		if age := int64(r.Document.Newest().Settings.OutboxWindowSeconds); age > 0 {
			before = max(before, r.copyIdleAt.Load()-age)
		}
		var err error
		if h.Window > 0 && h.Window < before {
			err = r.trim(ctx, before)
		} else if r.Group.LastIndex() > h.Index && now-h.Time > min(keep, commandAwaitedMax) { // see [raftgroup.Group.Purge]
			_, err = r.Group.Apply(ctx, fsm.AppendBatchHeader(nil, now))
		}
		if err != nil {
			r.logger.Debug("a purge has to wait", "err", err)
		}
	})
}

// trim drops from the window what was applied before an instant. The first time in a cluster that was upgraded, it puts
// the setting into the document, which then proves that all nodes know the entry, also while one is down.
func (r *Replica) trim(ctx context.Context, before int64) error {
	if r.Document.Newest().Settings.PurgeWithinSeconds > 0 {
		_, err := r.Group.Apply(ctx, fsm.AppendTrim(nil, before))
		return err
	}
	if err := r.Peers.Require(peers.VersionPurges); err != nil {
		return err
	}
	return r.Cluster.Propose(ctx, cluster.StatePurgeWithin())
}
