package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/transport"
)

const (
	// lookupMembershipsMax bounds the result of [Node.Users]. A shard has no more segments than this, so any one user
	// fits. With the longest titles, such a user still fits into one message between nodes.
	lookupMembershipsMax = 100_000
	// lookupTimeout gives another node the time to send a message of that size.
	lookupTimeout = 3 * peers.AttemptTimeout
	// lookupPartBytes is where a reply between nodes is cut. Forwarded writes wait behind it on the connection.
	lookupPartBytes = 1 << 20
	// lookupOverheadBytes is about what a membership takes in such a reply, besides its title.
	lookupOverheadBytes = 12
	// peerLookupsMax is how many lookups of many users a node answers for other nodes at once.
	peerLookupsMax = 8
)

var userQuery = query[[]byte, []fsm.Membership]{peers.KindUser, peers.AttemptTimeout, func(_ context.Context, n *Node, r *replica.Replica, id []byte) ([]fsm.Membership, error) {
	if !r.Machine.Owned(math.MaxUint64, id) {
		return nil, errInFlux
	}
	return r.Machine.User(n.clock.Now(), id), nil
}}

type usersOf struct {
	IDs    [][]byte
	Prefix string // of the segments that count
}

// usersQuery answers for the first users only, as many as fit into lookupPartBytes, and for at least one.
var usersQuery = query[usersOf, [][]fsm.Membership]{peers.KindUsers, lookupTimeout, func(ctx context.Context, n *Node, r *replica.Replica, q usersOf) (users [][]fsm.Membership, _ error) {
	room := lookupPartBytes
	for _, id := range q.IDs {
		all, err := userQuery.answer(ctx, n, r, id)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		held := slices.DeleteFunc(all, func(m fsm.Membership) bool { return !strings.HasPrefix(m.Segment, q.Prefix) })
		if q.Prefix != "" {
			held = append([]fsm.Membership(nil), held...) // so that the memory of the others is freed
		}
		for _, m := range held {
			room -= len(m.Segment) + lookupOverheadBytes
		}
		if room < 0 && len(users) > 0 {
			break
		}
		users = append(users, held)
	}
	return users, nil
}}

// admitLookups lets a handler answer peerLookupsMax requests at once. Others wait briefly, and then get a *Busy.
func admitLookups(answer transport.Handler) transport.Handler {
	places := make(chan struct{}, peerLookupsMax)
	return func(ctx context.Context, payload []byte) ([]byte, error) {
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
			return answer(ctx, payload)
		case <-time.After(peers.AttemptTimeout):
			return nil, markBusy(busyf("it is answering %d lookups for other nodes already: ask fewer at once", peerLookupsMax))
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// User returns the live memberships of a user, sorted by segment. It needs only the user's shard, however fresh
// the read must be.
func (n *Node) User(r Read, id []byte) ([]fsm.Membership, error) {
	return lookUp(n.ctx, n, r, func(ctx context.Context, c *core, least floor) ([]fsm.Membership, error) {
		s := c.holderOf(id, least)
		index, err := s.awaitFresh(ctx, r, least.of(s))
		if err != nil {
			return nil, err
		}
		reply, err := userQuery.ask(ctx, s, index, id)
		return reply.Answer, err
	})
}

// Users returns what [Node.User] would for each of some users, in the order of ids, but only the segments whose
// titles begin with prefix. The error is an *Invalid if those are more than 100,000 memberships together. The read
// is given up when ctx ends.
func (n *Node) Users(ctx context.Context, r Read, ids [][]byte, prefix string) ([][]fsm.Membership, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	return lookUp(ctx, n, r, func(ctx context.Context, c *core, least floor) ([][]fsm.Membership, error) {
		asked, places := make([][][]byte, len(c.shards)), make([][]int, len(c.shards)) // by shard
		for place, id := range ids {
			number := c.holderOf(id, least).number
			asked[number], places[number] = append(asked[number], id), append(places[number], place)
		}
		indexes, failures := make([]uint64, len(c.shards)), make([]error, len(c.shards))
		var waiting sync.WaitGroup
		for number, s := range c.shards {
			if len(asked[number]) > 0 {
				waiting.Go(func() { indexes[number], failures[number] = s.awaitFresh(ctx, r, least.of(s)) })
			}
		}
		waiting.Wait()
		if err := cmp.Or(failures...); err != nil {
			return nil, err
		}
		users, room := make([][]fsm.Membership, len(ids)), lookupMembershipsMax
		for number, s := range c.shards {
			for done := 0; done < len(asked[number]); {
				found, err := s.users(ctx, indexes[number], usersOf{asked[number][done:], prefix})
				if err != nil {
					return nil, err
				}
				for _, held := range found {
					users[places[number][done]], room = held, room-len(held)
					done++
				}
				if room < 0 {
					return nil, &Invalid{Reason: fmt.Sprintf("these users have more than %d memberships together: look up fewer users at once", lookupMembershipsMax)}
				}
			}
		}
		return users, nil
	})
}

// users answers as usersQuery does, at an index or later.
func (s *shard) users(ctx context.Context, index uint64, q usersOf) ([][]fsm.Membership, error) {
	reply, err := usersQuery.ask(ctx, s, index, q)
	if err == nil && (len(reply.Answer) == 0 || len(reply.Answer) > len(q.IDs)) {
		err = fmt.Errorf("a replica has answered for %d of %d users", len(reply.Answer), len(q.IDs))
	}
	return reply.Answer, err
}

// lookUp calls read, again while it finds that a shard has given a user away, for readTimeout in all. Unlike [fresh],
// it leaves it to read to wait for the shards that it needs.
func lookUp[T any](ctx context.Context, n *Node, r Read, read func(context.Context, *core, floor) (T, error)) (none T, _ error) {
	if _, err := n.born(); err != nil {
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	least, err := n.floorOf(ctx, r.Min)
	if err != nil {
		return none, err
	}
	result, err := outOfFlux(ctx, n, func() (T, error) { return read(ctx, n.core.Load(), least) })
	if err != nil && errors.Is(err, ctx.Err()) {
		return none, &Behind{Reason: fmt.Sprintf("the lookup was given up, or not done within %v: ask again, for fewer users, or another node", readTimeout)}
	}
	return result, err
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
