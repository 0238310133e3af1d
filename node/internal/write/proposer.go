package write

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/fsm"
	"headcount/internal/wait"
)

const (
	// entryBytesMax bounds one entry: Raft and the log store hold entries whole,
	// and a follower must take one within a heartbeat.
	entryBytesMax = 256 << 10
	// submittedBytesMax bounds the batches that are queued in a lane of a leader. A node has a few
	// at a time, so this is a bound on the number of nodes as well.
	submittedBytesMax = 16 << 20
)

// Proposer puts the batches that arrive at a shard's leader into log entries (group commit).
//
// It is open only while this node leads and its machine has applied everything of earlier
// terms. One entry of each [Lane] is in flight; the batches that arrive meanwhile share the next one, which
// then waits at the [Gate] to fill. An entry costs each replica a sync whatever its size, so
// what a second entry of a lane would gain by overlapping, it would lose by being half as large. The
// exception is a few small writes beside bulk ones: see [fewWrites].
type Proposer struct {
	lanes ByLane[*proposer]
	ahead *proposer // of the small batches that go ahead, see [fewWrites]
}

// proposer is one queue of a [Proposer].
type proposer struct {
	ProposerOptions
	gate *Gate        // nil if it gets only batches without a portion, which no gate holds
	busy atomic.Int32 // batches that are queued or in flight
	wake wait.Wakeup

	mu struct {
		sync.Mutex
		queue []*submission
		bytes int
		open  bool
	}
}

// submission is one batch at the leader.
type submission struct {
	batch   fsm.Batch
	portion Portion
	due     time.Time     // it is not proposed later; zero: at any time
	round   *round        // of the gate; nil if that does not hold it
	done    chan struct{} // closed when what follows is set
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
	Gate    *ByLane[Gate]         // shared by all shards of the node
	Shards  func() int            // of the cluster
}

// NewProposer returns a Proposer that takes batches while [Proposer.Run] runs.
func NewProposer(o ProposerOptions) *Proposer {
	p := &Proposer{ahead: &proposer{ProposerOptions: o, wake: wait.NewWakeup()}}
	for lane := range lanes {
		p.lanes[lane] = &proposer{ProposerOptions: o, gate: &o.Gate[lane], wake: wait.NewWakeup()}
	}
	return p
}

// Submit waits until the batch is applied. An error that is not errNotProposed and
// not *NotApplied leaves open whether it took effect.
func (p *Proposer) Submit(ctx context.Context, b fsm.Batch, portion Portion) (Delivery, error) {
	lane := laneOf(b)
	if lane == Small && b.Count <= fewWrites && portion.Parts == 0 && p.lanes[Bulk].busy.Load() > 0 {
		return p.ahead.submit(ctx, b, portion)
	}
	return p.lanes[lane].submit(ctx, b, portion)
}

func (p *proposer) submit(ctx context.Context, b fsm.Batch, portion Portion) (Delivery, error) {
	s := &submission{batch: b, portion: portion, done: make(chan struct{})}
	s.due, _ = ctx.Deadline()
	if err := p.enqueue(s); err != nil {
		return Delivery{}, err
	}
	p.busy.Add(1)
	defer p.busy.Add(-1)
	defer p.gate.settled(s.round, s.portion)
	select {
	case <-s.done:
		if portion.Parts > 0 {
			s.NextRound = p.gate.nextRound()
		}
		return s.Delivery, s.err
	case <-ctx.Done():
		if p.withdraw(s) {
			return Delivery{}, notProposed("%w", context.Cause(ctx))
		}
		return Delivery{}, context.Cause(ctx)
	}
}

func (p *proposer) enqueue(s *submission) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.mu.open {
		return notProposed("this node does not lead the shard")
	}
	if p.mu.bytes+len(s.batch.Records) > submittedBytesMax {
		return notProposed("too many batches wait at the leader")
	}
	p.mu.queue = append(p.mu.queue, s)
	p.mu.bytes += len(s.batch.Records)
	shards := p.Shards()
	if shards == 1 && p.gate != nil { // every batch is a whole round, and there is no other gate to keep in step with
		s.portion = Portion{Parts: wholePortion}
	}
	s.round = p.gate.enter(p.wake, s.portion, shards)
	if p.isDue(s) {
		p.wake.Notify()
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

// Run proposes until ctx ends, which is when the leadership does.
func (p *Proposer) Run(ctx context.Context) {
	var proposing sync.WaitGroup
	for _, lane := range p.lanes {
		lane.setOpen(true)
		defer lane.setOpen(false)
		proposing.Go(func() { lane.run(ctx) })
	}
	p.ahead.setOpen(true)
	defer p.ahead.setOpen(false)
	for range fewWrites {
		proposing.Go(func() { p.ahead.run(ctx) })
	}
	proposing.Wait()
}

// run proposes one entry after the other.
func (p *proposer) run(ctx context.Context) {
	for ctx.Err() == nil {
		group := p.takeEntry()
		if group == nil {
			p.wake.Await(ctx.Done(), 0)
			continue
		}
		if group = slices.DeleteFunc(group, p.turnedAway); len(group) == 0 {
			continue
		}
		result, err := p.Log.Apply(ctx, p.entry(group))
		p.settle(group, result, err)
	}
}

// setOpen opens the proposer, or closes it and refuses the batches that wait.
func (p *proposer) setOpen(open bool) {
	p.mu.Lock()
	p.mu.open = open
	waiting := p.mu.queue
	if !open {
		p.mu.queue, p.mu.bytes = nil, 0
	}
	p.mu.Unlock()
	if !open {
		refuse(waiting, notProposed("this node no longer leads the shard"))
	}
}

// isDue reports whether a queued batch may be proposed now. The caller holds mu.
func (p *proposer) isDue(s *submission) bool {
	return s.round == nil || s.round.left.Load() || p.mu.bytes > entryBytesMax/2
}

// takeEntry takes the batches of the next entry, or returns nil if none is due. One that is due takes those before it
// along. A later one stays: it may be of the next round, which would otherwise wait for it in vain.
func (p *proposer) takeEntry() []*submission {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := len(p.mu.queue)
	for due > 0 && !p.isDue(p.mu.queue[due-1]) {
		due--
	}
	if due == 0 {
		return nil
	}
	n, bytes := 0, 0
	for _, s := range p.mu.queue[:due] {
		size := len(s.batch.Records)
		if n > 0 && bytes+size > entryBytesMax-4096 {
			break
		}
		n, bytes = n+1, bytes+size
	}
	group := p.mu.queue[:n:n]
	p.mu.queue = p.mu.queue[n:]
	p.mu.bytes -= bytes
	return group
}
