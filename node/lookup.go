package node

import (
	"context"
	"errors"
	"fmt"
	"math"

	"headcount/fsm"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// lookupMembershipsMax bounds the result of [Node.Users]. A shard has no more segments than this, so any one user
// fits. With the longest titles, so many memberships still fit into one message between nodes.
const lookupMembershipsMax = 100_000

// lookupTimeout gives another node the time to send a message of that size.
const lookupTimeout = 3 * peers.AttemptTimeout

var userQuery = query[[]byte, []fsm.Membership]{peers.KindUser, peers.AttemptTimeout, func(_ context.Context, n *Node, r *replica.Replica, id []byte) ([]fsm.Membership, error) {
	if !r.Machine.Owned(math.MaxUint64, id) {
		return nil, errInFlux
	}
	return r.Machine.User(n.clock.Now(), id), nil
}}

// usersQuery answers for fewer users than it was asked for if they have more than lookupMembershipsMax memberships.
var usersQuery = query[[][]byte, [][]fsm.Membership]{peers.KindUsers, lookupTimeout, func(ctx context.Context, n *Node, r *replica.Replica, ids [][]byte) (users [][]fsm.Membership, _ error) {
	room := lookupMembershipsMax
	for _, id := range ids {
		held, err := userQuery.answer(ctx, n, r, id)
		if room -= len(held); err != nil || room < 0 {
			return users, err
		}
		users = append(users, held)
	}
	return users, nil
}}

// User returns the live memberships of a user, sorted by segment. It needs only the user's shard, however fresh
// the read must be.
func (n *Node) User(r Read, id []byte) ([]fsm.Membership, error) {
	return lookUp(n, r, func(ctx context.Context, c *core, least floor) ([]fsm.Membership, error) {
		s := c.holderOf(id, least)
		index, err := s.awaitFresh(ctx, r, least.of(s))
		if err != nil {
			return nil, err
		}
		reply, err := userQuery.ask(context.Background(), s, index, id)
		return reply.Answer, err
	})
}

// Users returns what [Node.User] would for each of some users, in the order of ids. It asks each of their shards
// once. The error is an *Invalid if they have more than 100,000 memberships together.
func (n *Node) Users(r Read, ids [][]byte) ([][]fsm.Membership, error) {
	return lookUp(n, r, func(ctx context.Context, c *core, least floor) ([][]fsm.Membership, error) {
		asked, places := make([][][]byte, len(c.shards)), make([][]int, len(c.shards)) // by shard
		for place, id := range ids {
			number := c.holderOf(id, least).number
			asked[number], places[number] = append(asked[number], id), append(places[number], place)
		}
		users, room := make([][]fsm.Membership, len(ids)), lookupMembershipsMax
		for number, s := range c.shards {
			if len(asked[number]) == 0 {
				continue
			}
			found, err := s.users(ctx, r, least.of(s), asked[number])
			if err != nil {
				return nil, err
			}
			for i, held := range found {
				users[places[number][i]], room = held, room-len(held)
			}
			if room < 0 || len(found) < len(asked[number]) {
				return nil, &Invalid{Reason: fmt.Sprintf("these users have more than %d memberships together: look up fewer users at once", lookupMembershipsMax)}
			}
		}
		return users, nil
	})
}

// users answers as usersQuery does, at an index or later.
func (s *shard) users(ctx context.Context, r Read, index uint64, ids [][]byte) ([][]fsm.Membership, error) {
	index, err := s.awaitFresh(ctx, r, index)
	if err != nil {
		return nil, err
	}
	reply, err := usersQuery.ask(context.Background(), s, index, ids)
	if err == nil && len(reply.Answer) > len(ids) {
		err = errors.New("a replica has answered for more users than it was asked for")
	}
	return reply.Answer, err
}

// lookUp calls read, again while it finds that a shard has given a user away. Unlike [fresh], it leaves it to read
// to wait for the shards that it needs.
func lookUp[T any](n *Node, r Read, read func(context.Context, *core, floor) (T, error)) (none T, _ error) {
	if _, err := n.born(); err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, readTimeout)
	defer cancel()
	least, err := n.floorOf(ctx, r.Min)
	if err != nil {
		return none, err
	}
	return outOfFlux(ctx, n, func() (T, error) { return read(ctx, n.core.Load(), least) })
}

// holderOf returns the shard to ask for a user. During a split that is the parent, unless this node has the child's
// counts or the read must include an entry of the child.
func (c *core) holderOf(id []byte, least floor) *shard {
	s := c.shardOf(id)
	if least.of(s) == 0 {
		return c.answerer(s)
	}
	return s
}

// awaitFresh waits until the shard is as fresh as a read asks, and at an index or later. It returns the index that
// the answer must include.
func (s *shard) awaitFresh(ctx context.Context, r Read, index uint64) (uint64, error) {
	if why := s.whyDamaged(); why != "" {
		return 0, &Behind{Reason: why}
	}
	if r.Linearizable {
		now, err := s.reads.join(ctx)
		if err != nil {
			return 0, &Behind{Reason: "no linearizable read now: " + s.noReadIndex(err)}
		}
		index = max(index, now)
	}
	err := s.behind()
	if err != nil && !r.isLocal() {
		err = s.node.awaitNoError(ctx, s.behind)
	}
	if err != nil {
		return 0, err
	}
	if err := s.reach(ctx, index); err != nil {
		return 0, err
	}
	if s.counts() == nil {
		return 0, errInFlux
	}
	return index, nil
}
