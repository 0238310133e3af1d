package node

import (
	"context"
	"errors"
	"math"

	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/node/internal/peers"
)

var userQuery = query[[]byte, []fsm.Membership]{peers.KindUser, attemptTimeout, func(_ context.Context, r *replica, id []byte) ([]fsm.Membership, error) {
	if !r.machine.Owned(math.MaxUint64, id) {
		return nil, errInFlux
	}
	return r.machine.User(r.node.clock.Now(), id), nil
}}

// User returns the live memberships of a user, sorted by segment. It needs only the user's shard, however fresh
// the read must be.
func (n *Node) User(r Read, id []byte) ([]fsm.Membership, error) {
	if _, err := n.born(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, readTimeout)
	defer cancel()
	least, err := n.floorOf(ctx, r.Min)
	if err != nil {
		return nil, err
	}
	for ; ctx.Err() == nil; wait.Pause(ctx, retryPause) {
		c := n.core.Load()
		s := c.shardOf(id)
		if least.of(s) == 0 {
			s = c.answerer(s)
		}
		if found, err := s.user(ctx, r, least.of(s), id); !errors.Is(err, errInFlux) {
			return found, err
		}
	}
	return nil, errInFlux
}

// user reads a user at an index or later. It fails with errInFlux if the shard has given the user away by then.
func (s *shard) user(ctx context.Context, r Read, index uint64, id []byte) ([]fsm.Membership, error) {
	if why := s.whyDamaged(); why != "" {
		return nil, &Behind{Reason: why}
	}
	if r.Linearizable {
		now, err := s.reads.join(ctx)
		if err != nil {
			return nil, &Behind{Reason: "no linearizable read now: " + s.noReadIndex(err)}
		}
		index = max(index, now)
	}
	for err := s.behind(); err != nil; err = s.behind() {
		if r.isLocal() || ctx.Err() != nil {
			return nil, err
		}
		wait.Pause(ctx, retryPause)
	}
	if err := s.reach(ctx, index); err != nil {
		return nil, err
	}
	if s.counts() == nil {
		return nil, errInFlux
	}
	reply, err := userQuery.ask(context.Background(), s, index, id)
	return reply.Answer, err
}
