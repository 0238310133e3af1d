package node

import (
	"context"
	"math"

	"headcount/fsm"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

var userQuery = query[[]byte, []fsm.Membership]{peers.KindUser, peers.AttemptTimeout, func(_ context.Context, n *Node, r *replica.Replica, id []byte) ([]fsm.Membership, error) {
	if !r.Machine.Owned(math.MaxUint64, id) {
		return nil, errInFlux
	}
	return r.Machine.User(n.clock.Now(), id), nil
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
	return outOfFlux(ctx, n, func() ([]fsm.Membership, error) {
		c := n.core.Load()
		s := c.shardOf(id)
		if least.of(s) == 0 {
			s = c.answerer(s)
		}
		return s.user(ctx, r, least.of(s), id)
	})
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
	err := s.behind()
	if err != nil && !r.isLocal() {
		err = s.node.awaitNoError(ctx, s.behind)
	}
	if err != nil {
		return nil, err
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
