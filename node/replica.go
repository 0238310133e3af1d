package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/raftgroup"
	"headcount/transport"
)

// replica is one shard's copy on this node.
type replica struct {
	shard   uint32
	self    string
	group   *raftgroup.Group
	machine *fsm.Machine
	writes  *batcher
	senders []*sender
	reads   *readRounds
	propose *proposer

	clock    *clock
	memory   *memory
	peers    *peers
	cluster  *cluster.Machine
	schedule func() Schedule
	copyOut  Copier
	logger   *slog.Logger

	// settled is the term in which this node leads and its machine has applied everything that
	// was committed in earlier terms. Only then may the node answer for the shard. 0: it may not.
	settled atomic.Uint64
	// caughtUp is set when this replica has applied what its leader had, and reset when it loses
	// contact: see hasCaughtUp. answers is set the first time, and stays: then it serves reads.
	caughtUp atomic.Bool
	answers  atomic.Bool

	digests  *digests
	disputed atomic.Bool // replicas differ, and no majority agrees

	damaged atomic.Pointer[damage] // nil: this replica is whole. A damaged one may have no group
	ctx     context.Context        // ends with the node, or when the replica is found to be damaged
	stop    context.CancelFunc
	closed  sync.Once
}

// add queues a write for the shard's leader, see [batcher.add].
func (r *replica) add(record fsm.Record, then Then, ordered bool) (ticket, error) {
	if r.damaged.Load() != nil {
		return ticket{}, &NotApplied{Reason: fmt.Sprintf("shard %d is damaged on this node, see /readyz: ask another node", r.shard), RetryAfter: time.Second}
	}
	return r.writes.add(record, then, ordered)
}

// attempt delivers a batch of this node to the shard's leader once.
func (r *replica) attempt(ctx context.Context, leader string, b fsm.Batch) (delivery, error) {
	if leader == r.self {
		return r.propose.submit(ctx, b)
	}
	payload := appendForward(make([]byte, 0, len(b.Records)+128), r.shard, b)
	reply, err := r.peers.call(ctx, leader, kindForward, payload)
	var remote *transport.RemoteError
	switch {
	case errors.Is(err, transport.ErrNotSent), errors.As(err, &remote):
		// A handler fails before it submits: what it submitted it reports in words
		// of its own.
		return delivery{}, notProposed("node %s: %w", leader, err)
	case err != nil:
		return delivery{}, fmt.Errorf("node %s: %w", leader, err)
	}
	return parseOutcome(reply, b.Count)
}

// run takes part in the shard until the replica stops.
func (r *replica) run() {
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() { r.writes.run(r.ctx, r.senders) })
	parts.Go(func() { r.reads.run(r.ctx, r.askReadIndex) })
	parts.Go(r.judgeDigests)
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
	parts.Go(func() { r.propose.run(ctx) })
	parts.Go(func() { r.keepSettings(ctx) })
	parts.Go(func() { r.tick(ctx) })
	parts.Go(func() { r.reclaim(ctx) })
	parts.Go(func() { r.keepServers(ctx) })
	if r.copyOut == nil && r.machine.Stats().Settings.OutboxBytesMax > 0 {
		r.logger.Error("this node has no PostgreSQL (postgres.url, HEADCOUNT_POSTGRES_URL), but the cluster copies to one: users of this shard wait in the outbox while this node leads it")
	}
	if r.copyOut != nil {
		parts.Go(func() { r.copyOut(ctx, r.cluster.State().Birth.Incarnation, r.shard, &Outbox{r}) })
	}
	<-ctx.Done()
	r.settled.Store(0) // now, not when all parts have returned
}

// keepServers keeps the group's configuration, and its leader, as the cluster's placement says.
func (r *replica) keepServers(ctx context.Context) {
	every(ctx, reconcileEvery, func() {
		holders := r.cluster.State().Holders(int(r.shard))
		if len(holders) == 0 {
			return
		}
		reconciler{
			group: r.group, self: r.self, want: holders, preferred: holders[0], peers: r.peers, logger: r.logger,
		}.reconcile(ctx)
	})
}

// stamp returns the time for an entry, 0 if it is in doubt.
func (r *replica) stamp() int64 {
	if now, ok := r.clock.certain(); ok {
		return now
	}
	return 0
}

// voters lists the IDs of the group's servers that vote.
func (r *replica) voters() []string { return r.group.Voters() }

// pause waits for d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}

// every calls f at once and then at every interval until ctx ends.
func every(ctx context.Context, interval time.Duration, f func()) {
	for ctx.Err() == nil {
		f()
		pause(ctx, interval)
	}
}
