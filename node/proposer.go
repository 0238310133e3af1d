package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/raftgroup"
)

const (
	// entryBytesMax bounds one entry: Raft and the log store hold entries whole,
	// and a follower must take one within a heartbeat.
	entryBytesMax = 256 << 10
	// submittedBytesMax bounds the batches that are queued at a leader. A node has sendersPerShard
	// at a time, so this is a bound on the number of nodes as well.
	submittedBytesMax = 16 << 20
	// steadyWrites in a batch make it likely that its node has one for the shard in the next round
	// too: where so many come on average, 2 % of the rounds have none.
	steadyWrites = 4
)

// proposer puts the batches that arrive at a shard's leader into log entries (group commit).
//
// It is open only while this node leads and its machine has applied everything of earlier
// terms. One entry is in flight; the batches that arrive meanwhile share the next one, which
// then waits to fill ([fillDelay]). An entry costs each replica a sync whatever its size, so
// what a second entry in flight would gain by overlapping, it would lose by being half as large.
type proposer struct {
	group   *raftgroup.Group
	machine *fsm.Machine
	stamp   func() int64          // the cluster's time in Unix seconds, 0 if it is in doubt
	refusal func(fsm.Batch) error // why a batch is not taken now, or nil
	shards  func() int            // of the cluster
	wake    wakeup

	mu struct {
		sync.Mutex
		queue    []*submission
		bytes    int
		inFlight bool
		delay    fillDelay
		recent   [4]int        // steady batches at the last entries: a node that was late once is still waited for
		patience time.Duration // of the delay, from when the first batch comes; 0: it runs already
		open     bool
	}
}

// submission is one batch at the leader.
type submission struct {
	batch fsm.Batch
	done  chan struct{} // closed when what follows is set
	delivery
	err error
}

func newProposer(g *raftgroup.Group, m *fsm.Machine, stamp func() int64, refusal func(fsm.Batch) error) *proposer {
	return &proposer{group: g, machine: m, stamp: stamp, refusal: refusal, shards: func() int { return 1 }, wake: newWakeup()}
}

// submit waits until the batch is applied. An error that is not errNotProposed and
// not *NotApplied leaves open whether it took effect.
func (p *proposer) submit(ctx context.Context, b fsm.Batch) (delivery, error) {
	s := &submission{batch: b, done: make(chan struct{})}
	if err := p.enqueue(s); err != nil {
		return delivery{}, err
	}
	select {
	case <-s.done:
		return s.delivery, s.err
	case <-ctx.Done():
		if p.withdraw(s) {
			return delivery{}, notProposed("%w", context.Cause(ctx))
		}
		return delivery{}, context.Cause(ctx)
	}
}

func (p *proposer) enqueue(s *submission) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.open {
		return notProposed("this node does not lead")
	}
	if p.mu.bytes+len(s.batch.Records) > submittedBytesMax {
		return notProposed("too many batches wait at the leader")
	}
	p.mu.queue = append(p.mu.queue, s)
	p.mu.bytes += len(s.batch.Records)
	if len(p.mu.queue) == 1 && p.mu.patience > 0 {
		if time.Since(p.mu.delay.until) > 10*roundMax { // nobody writes steadily any more
			clear(p.mu.recent[:])
			p.mu.delay.want = 0
		}
		p.mu.delay.start(p.mu.delay.want, p.mu.patience, p.shards())
	}
	// run is woken for the first batch too: it has to wait for the delay.
	if !p.mu.inFlight && (p.delay() == 0 || len(p.mu.queue) == 1) {
		p.wake.notify()
	}
	return nil
}

// withdraw takes a submission back, if it was not proposed yet.
func (p *proposer) withdraw(s *submission) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, w := range p.mu.queue {
		if w == s {
			p.mu.queue = append(p.mu.queue[:i], p.mu.queue[i+1:]...)
			p.mu.bytes -= len(s.batch.Records)
			return true
		}
	}
	return false
}

// run proposes until ctx ends, which is when the leadership does.
func (p *proposer) run(ctx context.Context) {
	p.setOpen(true)
	defer p.setOpen(false)
	for ctx.Err() == nil {
		group, in := p.takeEntry()
		if group == nil {
			p.wake.await(ctx.Done(), in)
			continue
		}
		began := time.Now()
		if group = slices.DeleteFunc(group, p.turnedAway); len(group) == 0 {
			p.landed(nil, 0)
			continue
		}
		result, err := p.group.Apply(ctx, p.entry(group))
		p.landed(group, time.Since(began))
		p.settle(group, result, err)
	}
}

// setOpen opens the proposer, or closes it and sends away who waits.
func (p *proposer) setOpen(open bool) {
	p.mu.Lock()
	p.mu.open = open
	waiting := p.mu.queue
	if !open {
		p.mu.queue, p.mu.bytes = nil, 0
	}
	p.mu.Unlock()
	if !open {
		refuse(waiting, notProposed("this node leads no more"))
	}
}

// landed starts the delay of the next entry: it waits for as many batches as were answered and
// are queued, and for longer than the nodes' batches, which wait to fill as well.
//
// With several shards a node's next batch comes with its next round ([rounds]), which may take as
// long as an entry of every shard. So the delay is longer, begins with the first batch, and is only
// for nodes that write steadily. Nodes that are answered together then stay in step.
func (p *proposer) landed(answered []*submission, roundTrip time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.inFlight = false
	shards := p.shards()
	if shards == 1 {
		p.mu.delay.start(len(answered)+len(p.mu.queue), 3*roundTrip, shards)
		return
	}
	copy(p.mu.recent[1:], p.mu.recent[:])
	p.mu.recent[0] = steadyBatches(answered) + steadyBatches(p.mu.queue)
	p.mu.patience += (time.Duration(2+shards)*min(roundTrip, fillDelayLimit) - p.mu.patience) / 4 // a moving average
	p.mu.delay.start(slices.Max(p.mu.recent[:]), p.mu.patience, shards)
}

// steadyBatches counts those of at least [steadyWrites].
func steadyBatches(group []*submission) (n int) {
	for _, s := range group {
		if s.batch.Count >= steadyWrites {
			n++
		}
	}
	return n
}

// delay returns how much longer the queued batches wait for others. The caller holds mu.
func (p *proposer) delay() time.Duration {
	if p.mu.bytes > entryBytesMax/2 {
		return 0
	}
	return p.mu.delay.left(len(p.mu.queue))
}

// takeEntry takes the batches of the next entry, or says in how long to ask again; 0: once
// another batch has come.
func (p *proposer) takeEntry() ([]*submission, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.mu.queue) == 0 {
		return nil, 0
	}
	if in := p.delay(); in > 0 {
		return nil, in
	}
	n, bytes := 0, 0
	for _, s := range p.mu.queue {
		size := len(s.batch.Records)
		if n > 0 && bytes+size > entryBytesMax-4096 {
			break
		}
		n, bytes = n+1, bytes+size
	}
	group := p.mu.queue[:n:n]
	p.mu.queue = p.mu.queue[n:]
	p.mu.bytes -= bytes
	p.mu.inFlight = true
	return group, 0
}

// entry encodes an entry in a buffer of its own: Raft keeps it.
func (p *proposer) entry(group []*submission) []byte {
	size := 16
	for _, s := range group {
		size += len(s.batch.Records) + fsm.OriginBytesMax + 40
	}
	entry := fsm.AppendBatchHeader(make([]byte, 0, size), p.stamp())
	for _, s := range group {
		entry = fsm.AppendBatch(entry, s.batch)
	}
	return entry
}

func refuse(group []*submission, err error) {
	for _, s := range group {
		s.err = err
		close(s.done)
	}
}

func outboxFull() error {
	return &NotApplied{
		Reason:     "PostgreSQL is too far behind: the outbox of a shard is full (postgres.outbox_bytes_max), or the leader's disk has no room for it",
		RetryAfter: 5 * time.Second, OutboxFull: true,
	}
}

// settle tells the submitters of an entry what became of their batches.
func (p *proposer) settle(group []*submission, applied any, err error) {
	if err != nil {
		refuse(group, proposalError(err))
		return
	}
	result := applied.(fsm.Result)
	for i, s := range group {
		if result.Verdicts[i] == fsm.Refused {
			s.err = outboxFull()
		} else if !p.answer(s, result.Index) {
			s.err = errors.New("a later batch of the same node was applied meanwhile")
		}
		close(s.done)
	}
}

// turnedAway refuses a batch that is not taken now. One that is applied already it answers: the leader
// before may have ended between the two.
func (p *proposer) turnedAway(s *submission) bool {
	why := p.refusal(s.batch)
	if why == nil {
		return false
	}
	if !p.answer(s, p.machine.Index()) {
		s.err = why
	}
	close(s.done)
	return true
}

// answer tells what became of a batch, if it was applied, and is the last of its origin.
func (p *proposer) answer(s *submission, index uint64) (applied bool) {
	statuses, applied := p.machine.AppendStatuses(nil, s.batch)
	if applied {
		s.delivery = delivery{index, statuses}
	}
	return applied
}

// proposalError marks the errors with which Raft says that the entry never entered
// the log. All others (leadership lost, shutdown) leave that open.
func proposalError(err error) error {
	if raftgroup.NotProposed(err) {
		return notProposed("%w", err)
	}
	return err
}
