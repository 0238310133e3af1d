package node

import (
	"context"
	"math"
	"time"

	"headcount/fsm"
)

// readTimeout bounds how long a read waits for a leader and for this node to catch up: a little
// longer than a change of leader takes.
const readTimeout = 5 * time.Second

// ShardIndex says that a shard's entry has been applied.
type ShardIndex struct {
	Shard uint32
	Index uint64
}

// Read says how fresh a read must be.
type Read struct {
	Linearizable bool         // as of this moment, by any node
	Min          []ShardIndex // at least these: what a write returned
}

// Counts returns the live memberships of every segment.
func (n *Node) Counts(r Read) (*CountsView, error) { return fresh(n, r, (*core).counts) }

// ReadyCounts returns what Counts would for an empty Read, if nothing has to be counted for it.
func (n *Node) ReadyCounts() (view *CountsView, ready bool) {
	c, err := n.born()
	if err != nil || n.behind() != nil {
		return nil, false
	}
	view = c.view.Load()
	return view, c.serves(view, nil)
}

// Count returns the live memberships of one segment, 0 if there is no such
// segment.
func (n *Node) Count(r Read, title []byte) (int64, error) {
	return fresh(n, r, func(c *core, least floor) (sum int64, err error) {
		now := n.clock.now()
		err = c.coverCounts(least, func(of counted) {
			count, _ := of.Count(now, title)
			sum += count
		})
		return sum, err
	})
}

var userQuery = query[[]byte, []fsm.Membership]{kindUser, attemptTimeout, func(_ context.Context, r *replica, id []byte) ([]fsm.Membership, error) {
	if !r.machine.Owned(math.MaxUint64, id) {
		return nil, errInFlux
	}
	return r.machine.User(r.node.clock.now(), id), nil
}}

// User returns the live memberships of a user, sorted by segment.
func (n *Node) User(r Read, id []byte) ([]fsm.Membership, error) {
	return fresh(n, r, func(c *core, least floor) ([]fsm.Membership, error) {
		s := c.shardOf(id)
		if split, ok := c.document.Splitting(); ok && split.Child == int(s.number) && s.counts() == nil && least.of(s) == 0 {
			s = c.shards[split.Parent]
		}
		if s.counts() == nil {
			return nil, errInFlux
		}
		reply, err := userQuery.ask(context.Background(), s, least.of(s), id)
		return reply.Answer, err
	})
}
