package shards

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"headcount/internal/wait"
	"headcount/internal/wire"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// retryPause is after how long a request that somebody waits for is tried again.
const retryPause = 5 * time.Millisecond

// A round costs several times what a lookup does. So after a round of at least crowdMin reads, the next waits for as many
// to come back, but for no longer than fillDelay.
const (
	crowdMin  = 4
	fillDelay = 2 * time.Millisecond
)

// readRounds finds the index that this node's machine must reach before it answers a
// linearizable read.
//
// A round asks the shard's leader, which asks its voters. Reads that come while one is under
// way share the next: the present one may have missed a write that was acknowledged before
// them. So however many read, a node has one such request to a shard's leader on its way.
type readRounds struct {
	mu   sync.Mutex
	next *readRound    // for the reads that come now; nil: nobody waits for it
	wake chan struct{} // capacity 1: one note that there is a round to begin is enough

	expected int // reads that the next round waits for; 0: none
}

type readRound struct {
	reads int           // that have joined; mu protects it
	full  chan struct{} // closed when they are as many as expected

	done  chan struct{} // closed when what follows is set
	index uint64
	err   error
}

func newReadRounds() *readRounds { return &readRounds{wake: make(chan struct{}, 1)} }

// join returns the index of a round that begins after the call, or why there was none until
// ctx ended.
func (r *readRounds) join(ctx context.Context) (uint64, error) {
	last := errors.New("its leader has confirmed nothing")
	for ctx.Err() == nil {
		round := r.nextRound()
		select {
		case <-round.done:
			if round.err == nil {
				return round.index, nil
			}
			last = round.err
		case <-ctx.Done():
		}
	}
	return 0, last
}

func (r *readRounds) nextRound() *readRound {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next == nil {
		r.next = &readRound{full: make(chan struct{}), done: make(chan struct{})}
		r.wake <- struct{}{} // there is room: the last note was taken before the last round
	}
	if r.next.reads++; r.next.reads == r.expected {
		close(r.next.full)
	}
	return r.next
}

// run runs the rounds, one after the other, until ctx ends.
func (r *readRounds) run(ctx context.Context, ask func(context.Context) (uint64, error)) {
	for {
		select {
		case <-r.wake:
		case <-ctx.Done():
			return
		}
		round := r.take()
		asking, cancel := context.WithTimeout(ctx, peers.AttemptTimeout)
		round.index, round.err = ask(asking)
		cancel()
		r.expectAgain(round)
		close(round.done)
		if round.err != nil {
			wait.Pause(ctx, retryPause)
		}
	}
}

// take returns the next round once it has filled. No further read can join it.
func (r *readRounds) take() *readRound {
	r.mu.Lock()
	round, fills := r.next, r.expected > 0
	r.mu.Unlock()
	if fills {
		select {
		case <-round.full:
		case <-time.After(fillDelay):
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next, r.expected = nil, 0
	return round
}

// expectAgain has the next round wait for the readers of one that is about to end, beside those who have joined it already.
func (r *readRounds) expectAgain(ending *readRound) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ending.reads < crowdMin {
		return
	}
	if r.expected = ending.reads; r.next != nil {
		r.expected += r.next.reads
	}
}

// ReadIndex returns a log index that includes every write acknowledged before the call. If the shard's leader gives none
// before ctx ends, the error says why.
func (s *Shard) ReadIndex(ctx context.Context) (uint64, error) { return s.reads.join(ctx) }

// askReadIndex asks the shard's leader, whoever it is, as long as it leads.
func (s *Shard) askReadIndex(ctx context.Context) (uint64, error) {
	leader, until := s.Leader()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(until, cancel)()
	switch r := s.Whole(); {
	case leader == "":
		return 0, errors.New("no leader is known")
	case r != nil && leader == r.Self:
		return r.ReadIndex(ctx)
	default:
		return s.askLeader(ctx, leader, r)
	}
}

// askLeader asks another node for the read index, and has this node's replica catch up with it. own may be nil.
//
//	request   the shard; with a replica, its term and this node's ID
//	reply     the index, and the leader's term
func (s *Shard) askLeader(ctx context.Context, leader string, own *replica.Replica) (uint64, error) {
	request := wire.Append(nil, uint64(s.Number))
	if own != nil {
		request = wire.AppendText(wire.Append(request, own.Group.Term()), own.Self)
	}
	reply, err := s.set.Peers.Call(ctx, leader, peers.KindReadIndex, request)
	if err != nil {
		return 0, fmt.Errorf("node %s: %w", leader, err)
	}
	f := wire.Reader{Rest: reply}
	index := f.Number()
	if f.Damaged {
		return 0, fmt.Errorf("node %s sent a malformed answer", leader)
	}
	if term := f.Number(); own != nil && term != 0 {
		own.CatchUp(ctx, leader, term, index)
	}
	return index, nil
}

// answerReadIndex answers [Shard.askLeader].
func (set *Set) answerReadIndex(ctx context.Context, request []byte) ([]byte, error) {
	f := wire.Reader{Rest: request}
	r, err := set.replicaIn(&f)
	if err != nil {
		return nil, err
	}
	index, term, err := r.ReadIndexFor(ctx, replica.Witness{Term: f.Number(), Node: f.Text()})
	return wire.Append(nil, index, term), err
}

// answerTerm answers with the latest term of a shard that this node knows of.
func (set *Set) answerTerm(_ context.Context, request []byte) ([]byte, error) {
	r, err := set.replicaIn(&wire.Reader{Rest: request})
	if err != nil {
		return nil, err
	}
	return wire.Append(nil, r.Group.Term()), nil
}

// replicaIn reads a shard's number, and returns this node's replica.
func (set *Set) replicaIn(request *wire.Reader) (*replica.Replica, error) {
	shard := request.Number()
	if request.Damaged {
		return nil, errors.New("a request without a shard's number")
	}
	return set.Replica(uint32(shard))
}
