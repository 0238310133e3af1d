package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"headcount/node/internal/peers"
)

// catchUpMax is how long a linearizable read waits for a follower to apply an entry that it has. Its disk may hold it up.
const catchUpMax = 5 * time.Millisecond

// Witness is a node with the latest term that it knew of, at a moment after a read began. The zero value is nobody.
type Witness struct {
	Node string
	Term uint64
}

// ReadIndex returns an index such that a machine that has applied it shows every write
// acknowledged before the call, and all that any machine has shown. It fails unless this
// node leads.
func (r *Replica) ReadIndex(ctx context.Context) (uint64, error) {
	index, _, err := r.ReadIndexFor(ctx, Witness{})
	return index, err
}

// ReadIndexFor is [Replica.ReadIndex] for a read on another node, which need not be asked for its term again. It also returns
// the term in which this node leads.
func (r *Replica) ReadIndexFor(ctx context.Context, asker Witness) (index, term uint64, _ error) {
	term = r.settled.Load()
	if term == 0 || term != r.Group.Term() {
		return 0, 0, errors.New("this node does not lead the shard")
	}
	index, err := r.Group.LastCommand(r.Machine.Index)
	if err != nil {
		return 0, 0, err
	}
	if err := r.ConfirmTerm(ctx, term, asker); err != nil {
		return 0, 0, fmt.Errorf("this node could not confirm that it still leads the shard: %w", err)
	}
	return index, term, nil
}

// CatchUp has a follower apply up to an index that [Replica.ReadIndexFor] has returned, if that takes only a moment.
func (r *Replica) CatchUp(ctx context.Context, leader string, term, index uint64) {
	if r.Machine.Index() >= index {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpMax)
	defer cancel()
	if r.Group.NoteCommit(ctx, leader, term, index) {
		_ = r.Machine.WaitIndex(ctx, index) // the read sees to the rest
	}
}

// ConfirmTerm returns nil if no write was acknowledged in a later term before the call: a
// majority of the voters, asked now or witnessing, has this one for the latest, and a leader needs the votes
// of a majority.
//
// Raft's own VerifyLeader (v1.8.0) counts nonvoters too, and answers to what was asked before:
// a leader that was paused finds such in its sockets.
func (r *Replica) ConfirmTerm(ctx context.Context, term uint64, asker Witness) error {
	voters := r.Group.Voters()
	others := slices.DeleteFunc(slices.Clone(voters), func(id string) bool {
		return id == r.Self && r.Group.Term() == term || asker == Witness{id, term}
	})
	lacking := len(voters)/2 + 1 - (len(voters) - len(others))
	if lacking <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peers.AttemptTimeout)
	defer cancel()
	answers := make(chan error, len(others)) // so that a late answer finds room
	for _, id := range others {
		go func() {
			theirs, err := r.askTerm(ctx, id)
			if err == nil && theirs != term {
				err = fmt.Errorf("node %s is in term %d, but this node leads in term %d", id, theirs, term)
			}
			answers <- err
		}()
	}
	var refusals []error
	for agreed := 0; agreed < lacking; {
		if len(refusals) > len(others)-lacking {
			return fmt.Errorf("no majority of %d voters agrees on the current term: %w", len(voters), errors.Join(refusals...))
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
func (r *Replica) askTerm(ctx context.Context, id string) (uint64, error) {
	if id == r.Self {
		return r.Group.Term(), nil
	}
	return r.Peers.AskNumber(ctx, id, peers.KindTerm, r.Shard)
}
