package node

import (
	"cmp"
	"context"
	"io"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/internal/resync"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

// Resync makes the cluster equal to PostgreSQL, and returns its progress: see [resync.Start]. Closing that ends the run.
// Unless forced, it fails without a change if PostgreSQL does not look like a whole copy. The error is a *NotApplied,
// a *Busy or a *Refused.
func (n *Node) Resync(force bool) (io.ReadCloser, error) {
	c, err := n.timely()
	if err == nil && n.peers.LowestVersion() < peers.VersionPurges {
		err = n.peers.AllHave(peers.VersionPurges)
	}
	switch {
	case err != nil:
		return nil, err
	case n.options.Database == nil:
		return nil, &Refused{Reason: "this node has no PostgreSQL: set postgres.url or HEADCOUNT_POSTGRES_URL on every node"}
	case c.document.Settings.OutboxBytesMax == 0:
		return nil, &NotApplied{Reason: "the cluster does not copy to PostgreSQL yet: see that every node has the URL", RetryAfter: time.Second}
	}
	if n.anotherResyncs() || !n.resyncs.running.CompareAndSwap(false, true) {
		return nil, &Busy{Reason: "a resync is running already: wait for its end", RetryAfter: peers.ReportFreshFor}
	}
	return resync.Start(n.ctx, func(ctx context.Context, tell func(resync.Progress)) error {
		defer n.endResync(ctx)
		n.logger.Warn("resync begins", "forced", force)
		r := &resyncRun{node: n, force: force, tell: tell, draft: newDraftTitle(), patience: cmp.Or(n.resyncs.patience, resyncPatience)}
		if err := r.run(ctx); err != nil {
			n.logger.Warn("resync failed", "err", err)
			return err
		}
		n.logger.Info("resync done", "segments", r.progress.Segments, "memberships", r.progress.Memberships, "suppressions", r.progress.Suppressions)
		return nil
	}), nil
}

// endResync lets writes through again, and gives the other nodes the time to hear of that before the client does.
func (n *Node) endResync(ctx context.Context) {
	defer n.resyncs.running.Store(false)
	if n.resyncs.here.Swap(false) && len(n.document.Newest().Nodes) > 1 {
		wait.Pause(ctx, 2*peers.ReportEvery)
	}
}

// Resynced returns an index up to which a resync has given a shard all that PostgreSQL has; 0 if there was none.
func (n *Node) Resynced(shard uint32) uint64 {
	if last := n.document.Newest().Resynced; last != nil && int(shard) < len(last.Indexes) {
		return last.Indexes[shard]
	}
	return 0
}

// resyncFindings says that a cluster which was restored or recovered has not been compared with PostgreSQL.
func resyncFindings(s *cluster.State) []finding.Finding {
	if !s.NeedsResync || s.Settings.OutboxBytesMax == 0 {
		return nil
	}
	return []finding.Finding{finding.New(finding.ResyncNeeded, "this cluster was restored or recovered, so it may lack later writes, and have users who were erased since")}
}

// resyncs is where one is loading. Each write would make the run repeat a segment, so all nodes refuse writes
// meanwhile. They learn of it from reports, so the refusal ends with the node that runs it, and needs no undoing. A write
// that gets through is safe: see [fsm.Outdated].
type resyncs struct {
	here      atomic.Bool
	elsewhere atomic.Bool

	running  atomic.Bool   // on this node, which may still be planning
	patience time.Duration // for tests; 0: [resyncPatience]
}

var errResyncing = &NotApplied{Reason: "headcount resync is making the cluster equal to PostgreSQL: write again when it has ended", RetryAfter: 5 * time.Second}

// admit refuses a client's write while one is loading.
func (r *resyncs) admit() error {
	if r.here.Load() || r.elsewhere.Load() {
		return errResyncing
	}
	return nil
}

// anotherResyncs reports whether another node says that its run is loading.
func (n *Node) anotherResyncs() bool {
	for id := range n.document.Newest().Nodes {
		if r, heard := n.peers.Latest(id); heard && r.Resyncing {
			return true
		}
	}
	return false
}

func (n *Node) watchResyncs(ctx context.Context) {
	wait.Every(ctx, peers.ReportEvery/2, func() { n.resyncs.elsewhere.Store(n.anotherResyncs()) })
}
