package replica

import (
	"context"
	"errors"
	"fmt"

	"headcount/node/internal/peers"
)

// ReadIndex returns an index such that a machine that has applied it shows every write
// acknowledged before the call, and all that any machine has shown. It fails unless this
// node leads.
func (r *Replica) ReadIndex(ctx context.Context) (uint64, error) {
	term := r.settled.Load()
	if term == 0 || term != r.Group.Term() {
		return 0, errors.New("this node does not lead the shard")
	}
	index, err := r.Group.LastCommand(r.Machine.Index)
	if err != nil {
		return 0, err
	}
	if err := r.ConfirmTerm(ctx, term); err != nil {
		return 0, fmt.Errorf("this node could not confirm that it still leads the shard: %w", err)
	}
	return index, nil
}

// ConfirmTerm returns nil if no write was acknowledged in a later term before the call: a
// majority of the voters, asked now, has this one for the latest, and a leader needs the votes
// of a majority.
//
// Raft's own VerifyLeader (v1.8.0) counts nonvoters too, and answers to what was asked before:
// a leader that was paused finds such in its sockets.
func (r *Replica) ConfirmTerm(ctx context.Context, term uint64) error {
	ctx, cancel := context.WithTimeout(ctx, peers.AttemptTimeout)
	defer cancel()
	voters := r.Group.Voters()
	answers := make(chan error, len(voters)) // so that a late answer finds room
	for _, id := range voters {
		go func() {
			theirs, err := r.askTerm(ctx, id)
			if err == nil && theirs != term {
				err = fmt.Errorf("node %s is in term %d, but this node leads in term %d", id, theirs, term)
			}
			answers <- err
		}()
	}
	var refusals []error
	majority := len(voters)/2 + 1
	for agreed := 0; agreed < majority; {
		if len(refusals) > len(voters)-majority {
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
