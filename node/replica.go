package node

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"headcount/fsm"
	"headcount/internal/failpoint"
	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/write"
	"headcount/raftgroup"
)

// replica is one shard's copy on this node.
type replica struct {
	shard   uint32
	node    *Node
	self    string
	group   *raftgroup.Group
	machine *fsm.Machine
	propose *write.Proposer
	logger  *slog.Logger

	// kept is a revision of the document such that no earlier one will have this replica deleted. A node whose
	// document lags may still have the replica from before a shard moved away and back: that one must not vote.
	kept atomic.Uint64

	told      lastTally
	submitted atomic.Int64 // writes that were applied since askForSplits last looked
	halving   atomic.Bool  // the entry that is being applied is a split
	halved    wait.Wakeup

	// settled is the term in which this node leads and its machine has applied everything that
	// was committed in earlier terms. Only then may the node answer for the shard. 0: it may not.
	settled  atomic.Uint64
	progress progress
	answers  atomic.Bool // see [replica.serves]

	digests  *digests
	disputed atomic.Bool // replicas differ, and no majority agrees

	damaged atomic.Pointer[groups.Damage] // nil: this replica is whole. A damaged one may have no group
	ctx     context.Context               // ends with the node, or when the replica is damaged or has moved away
	stop    context.CancelFunc
	closed  sync.Once
}

// submit gives a batch to the proposer, see [proposer.submit].
func (r *replica) Submit(ctx context.Context, b fsm.Batch) (write.Delivery, error) {
	if b.IsReplacement() {
		failpoint.Reach(failpoint.ReplacementArrived, r.group.Name())
	}
	d, err := r.propose.Submit(ctx, b)
	r.submitted.Add(int64(len(d.Statuses)))
	return d, err
}

// run takes part in the shard until ctx ends, or the replica stops.
func (r *replica) run(ctx context.Context) {
	defer context.AfterFunc(ctx, r.stop)()
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(r.spoolOutbox)
	parts.Go(r.judgeDigests)
	parts.Go(r.watchProgress)
	parts.Go(r.watchLock)
	parts.Go(r.tidyAfterSplits)
	parts.Go(func() { r.node.groups.Remember(r.ctx, r.group) })
	r.group.Run(r.ctx, r.lead)
}

// close closes the group, once [replica.run] has returned. It may be called again.
func (r *replica) close() (err error) {
	r.closed.Do(func() {
		r.stop()
		if r.group != nil {
			err = r.group.Close()
		}
	})
	return err
}

// lead does what only the shard's leader does, until ctx ends.
func (r *replica) lead(ctx context.Context) {
	term := r.group.Term()
	if r.group.Barrier(ctx) != nil || !r.firstSettings(ctx) {
		return
	}
	r.logger.Info("leads", "term", term)
	var parts sync.WaitGroup
	defer parts.Wait()
	r.settled.Store(term)
	parts.Go(func() { r.propose.Run(ctx) })
	parts.Go(func() { r.keepSettings(ctx) })
	parts.Go(func() { r.tick(ctx) })
	parts.Go(func() { r.reclaim(ctx) })
	parts.Go(func() { r.keepServers(ctx) })
	parts.Go(func() { r.askForSplits(ctx) })
	parts.Go(func() { r.proposeSplits(ctx) })
	if r.node.options.Copy == nil && r.machine.Stats().Settings.OutboxBytesMax > 0 {
		r.logger.Error("this node has no PostgreSQL (postgres.url, HEADCOUNT_POSTGRES_URL), but the cluster copies to one: users of this shard wait in the outbox while this node leads it")
	}
	if r.node.options.Copy != nil {
		parts.Go(func() { r.node.options.Copy(ctx, r.node.document.Newest().Birth.Incarnation, r.shard, &Outbox{r}) })
	}
	<-ctx.Done()
	r.settled.Store(0) // now, not when all parts have returned
}

// stamp returns the time for an entry, 0 if it is in doubt.
func (r *replica) stamp() int64 {
	if now, ok := r.node.clock.Certain(); ok {
		return now
	}
	return 0
}

// voters lists the IDs of the group's servers that vote.
func (r *replica) voters() []string { return r.group.Voters() }
