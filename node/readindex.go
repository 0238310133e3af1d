package node

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/peers"
	"headcount/transport"
)

// readRounds finds the index that this node's machine must reach before it answers a
// linearizable read.
//
// A round asks the shard's leader, which asks its voters. Reads that come while one is under
// way share the next: the present one may have missed a write that was acknowledged before
// them. So however many read, a node has one such request to a shard's leader on its way.
type readRounds struct {
	mu   sync.Mutex
	next *readRound    // for those who come now; nil: nobody waits for it
	wake chan struct{} // capacity 1: one note that there is a round to begin is enough
}

type readRound struct {
	done  chan struct{} // closed when what follows is set
	index uint64
	err   error
}

func newReadRounds() *readRounds { return &readRounds{wake: make(chan struct{}, 1)} }

// attemptTimeout bounds one round, and what other nodes do for it: they have so many places for
// requests. Its readers join the next one if it fails.
const attemptTimeout = time.Second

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
		r.next = &readRound{done: make(chan struct{})}
		r.wake <- struct{}{} // there is room: the last note was taken before the last round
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
		r.mu.Lock()
		round := r.next
		r.next = nil
		r.mu.Unlock()
		asking, cancel := context.WithTimeout(ctx, attemptTimeout)
		round.index, round.err = ask(asking)
		cancel()
		close(round.done)
		if round.err != nil {
			wait.Pause(ctx, retryPause)
		}
	}
}

// askReadIndex asks the shard's leader, whoever it is, as long as it leads.
func (s *shard) askReadIndex(ctx context.Context) (uint64, error) {
	leader, until := s.Leader()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(until, cancel)()
	switch r := s.whole(); {
	case leader == "":
		return 0, errors.New("no leader is known")
	case r != nil && leader == r.self:
		return r.readIndex(ctx)
	default:
		return s.node.askNumber(ctx, leader, peers.KindReadIndex, s.number)
	}
}

// readIndex returns an index such that a machine that has applied it shows every write
// acknowledged before the call, and all that any machine has shown. It fails unless this
// node leads.
func (r *replica) readIndex(ctx context.Context) (uint64, error) {
	term := r.settled.Load()
	if term == 0 || term != r.group.Term() {
		return 0, errors.New("this node does not lead")
	}
	index, err := r.group.LastCommand(r.machine.Index)
	if err != nil {
		return 0, err
	}
	if err := r.confirmTerm(ctx, term); err != nil {
		return 0, fmt.Errorf("not sure to lead: %w", err)
	}
	return index, nil
}

// confirmTerm returns nil if no write was acknowledged in a later term before the call: a
// majority of the voters, asked now, has this one for the latest, and a leader needs the votes
// of a majority.
//
// Raft's own VerifyLeader (v1.8.0) counts nonvoters too, and answers to what was asked before:
// a leader that was paused finds such in its sockets.
func (r *replica) confirmTerm(ctx context.Context, term uint64) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	voters := r.voters()
	answers := make(chan error, len(voters)) // so that a late answer finds room
	for _, id := range voters {
		go func() {
			theirs, err := r.askTerm(ctx, id)
			if err == nil && theirs != term {
				err = fmt.Errorf("node %s is in term %d, this is %d", id, theirs, term)
			}
			answers <- err
		}()
	}
	var refusals []error
	majority := len(voters)/2 + 1
	for agreed := 0; agreed < majority; {
		if len(refusals) > len(voters)-majority {
			return fmt.Errorf("no majority of %d voters agrees: %w", len(voters), errors.Join(refusals...))
		}
		if err := <-answers; err != nil {
			refusals = append(refusals, err)
		} else {
			agreed++
		}
	}
	return nil
}

// askTerm returns the shard's latest term that a node knows of.
func (r *replica) askTerm(ctx context.Context, id string) (uint64, error) {
	if id == r.self {
		return r.group.Term(), nil
	}
	return r.node.askNumber(ctx, id, peers.KindTerm, r.shard)
}

// askNumber sends a request about a shard that is answered with a number.
func (n *Node) askNumber(ctx context.Context, id string, kind transport.Kind, shard uint32) (uint64, error) {
	reply, err := n.peers.Call(ctx, id, kind, binary.AppendUvarint(nil, uint64(shard)))
	if err != nil {
		return 0, fmt.Errorf("node %s: %w", id, err)
	}
	number, size := binary.Uvarint(reply)
	if size <= 0 {
		return 0, fmt.Errorf("node %s: a damaged answer", id)
	}
	return number, nil
}
