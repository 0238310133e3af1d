package write

import (
	"context"
	"slices"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/wait"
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

// Proposer puts the batches that arrive at a shard's leader into log entries (group commit).
//
// It is open only while this node leads and its machine has applied everything of earlier
// terms. One entry is in flight; the batches that arrive meanwhile share the next one, which
// then waits to fill ([fillDelay]). An entry costs each replica a sync whatever its size, so
// what a second entry in flight would gain by overlapping, it would lose by being half as large.
type Proposer struct {
	ProposerOptions
	wake wait.Wakeup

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
	Delivery
	err error
}

// Log is a Raft group: Apply returns the machine's result once an entry is committed and applied.
type Log interface {
	Apply(ctx context.Context, entry []byte) (any, error)
}

// ProposerOptions are what a [Proposer] is given.
type ProposerOptions struct {
	Log     Log
	Machine *fsm.Machine          // to which Log applies
	Stamp   func() int64          // the cluster's time in Unix seconds, 0 if it is in doubt
	Refusal func(fsm.Batch) error // why a batch is not taken now, or nil
	Shards  func() int            // of the cluster
}

// NewProposer returns a Proposer that takes batches while [Proposer.Run] runs.
func NewProposer(o ProposerOptions) *Proposer {
	return &Proposer{ProposerOptions: o, wake: wait.NewWakeup()}
}

// Submit waits until the batch is applied. An error that is not errNotProposed and
// not *NotApplied leaves open whether it took effect.
func (p *Proposer) Submit(ctx context.Context, b fsm.Batch) (Delivery, error) {
	s := &submission{batch: b, done: make(chan struct{})}
	if err := p.enqueue(s); err != nil {
		return Delivery{}, err
	}
	select {
	case <-s.done:
		return s.Delivery, s.err
	case <-ctx.Done():
		if p.withdraw(s) {
			return Delivery{}, notProposed("%w", context.Cause(ctx))
		}
		return Delivery{}, context.Cause(ctx)
	}
}

func (p *Proposer) enqueue(s *submission) error {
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
		p.mu.delay.start(p.mu.delay.want, p.mu.patience, p.Shards())
	}
	// Run is woken for the first batch too: it has to wait for the delay.
	if !p.mu.inFlight && (p.delay() == 0 || len(p.mu.queue) == 1) {
		p.wake.Notify()
	}
	return nil
}

// withdraw takes a submission back, if it was not proposed yet.
func (p *Proposer) withdraw(s *submission) bool {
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

// Run proposes until ctx ends, which is when the leadership does.
func (p *Proposer) Run(ctx context.Context) {
	p.setOpen(true)
	defer p.setOpen(false)
	for ctx.Err() == nil {
		group, in := p.takeEntry()
		if group == nil {
			p.wake.Await(ctx.Done(), in)
			continue
		}
		began := time.Now()
		if group = slices.DeleteFunc(group, p.turnedAway); len(group) == 0 {
			p.landed(nil, 0)
			continue
		}
		result, err := p.Log.Apply(ctx, p.entry(group))
		p.landed(group, time.Since(began))
		p.settle(group, result, err)
	}
}

// setOpen opens the proposer, or closes it and sends away who waits.
func (p *Proposer) setOpen(open bool) {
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
// With several shards a node's next batch comes with its next round ([Rounds]), which may take as
// long as an entry of every shard. So the delay is longer, begins with the first batch, and is only
// for nodes that write steadily. Nodes that are answered together then stay in step.
func (p *Proposer) landed(answered []*submission, roundTrip time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.inFlight = false
	shards := p.Shards()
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
func (p *Proposer) delay() time.Duration {
	if p.mu.bytes > entryBytesMax/2 {
		return 0
	}
	return p.mu.delay.left(len(p.mu.queue))
}

// takeEntry takes the batches of the next entry, or says in how long to ask again; 0: once
// another batch has come.
func (p *Proposer) takeEntry() ([]*submission, time.Duration) {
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
