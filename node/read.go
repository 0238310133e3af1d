package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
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
func (n *Node) Counts(r Read) (*CountsView, error) {
	c, floor, err := n.await(r)
	if err != nil {
		return nil, err
	}
	return c.counts.get(floor)
}

// ReadyCounts returns what Counts would for an empty Read, if nothing has to be counted for it.
func (n *Node) ReadyCounts() (view *CountsView, ready bool) {
	c, err := n.born()
	if err != nil || c.behind() != nil {
		return nil, false
	}
	view = c.counts.view.Load()
	return view, c.counts.serves(view, nil)
}

// Count returns the live memberships of one segment, 0 if there is no such
// segment.
func (n *Node) Count(r Read, title []byte) (int64, error) {
	c, _, err := n.await(r)
	if err != nil {
		return 0, err
	}
	return unmixed(c.counts.machines, func() (sum int64, _ error) {
		for _, replica := range c.replicas {
			count, _ := replica.machine.Count(n.clock.now(), title)
			sum += count
		}
		return sum, nil
	})
}

// User returns the live memberships of a user, sorted by segment.
func (n *Node) User(r Read, id []byte) ([]fsm.Membership, error) {
	c, _, err := n.await(r)
	if err != nil {
		return nil, err
	}
	return c.replicaOf(id).machine.User(n.clock.now(), id), nil
}

// await waits until this node's machines are as fresh as asked. It returns them, and which entries
// they have applied at least, by shard; nil when nothing was asked. A node that has started answers
// nothing until it has caught up: its machines begin empty.
func (n *Node) await(r Read) (c *core, floor []uint64, err error) {
	c, err = n.born()
	if err != nil {
		return nil, nil, err
	}
	if damaged := c.damaged(); damaged != nil {
		return nil, nil, damaged
	}
	if !r.Linearizable && len(r.Min) == 0 {
		if behind := c.behind(); behind != nil {
			return nil, nil, behind
		}
		return c, nil, nil
	}
	ctx, cancel := context.WithTimeout(n.ctx, readTimeout)
	defer cancel()
	floor = make([]uint64, len(c.replicas))
	for _, m := range r.Min {
		if int(m.Shard) >= len(floor) {
			return nil, nil, &Invalid{fmt.Sprintf("there is no shard %d here: the version is of another cluster, leave it out", m.Shard)}
		}
		floor[m.Shard] = max(floor[m.Shard], m.Index)
	}
	if r.Linearizable {
		err = n.raise(ctx, c, floor)
	} else {
		err = c.catchUp(ctx)
	}
	if err != nil {
		return nil, nil, err
	}
	for shard, index := range floor {
		if err := c.replicas[shard].machine.WaitIndex(ctx, index); err != nil {
			return nil, nil, &Behind{fmt.Sprintf("this node has not reached index %d of shard %d within %v", index, shard, readTimeout)}
		}
	}
	return c, floor, nil
}

// catchUp waits until this node may answer.
func (c *core) catchUp(ctx context.Context) error {
	for {
		behind := c.behind()
		if behind == nil {
			return nil
		}
		if pause(ctx, retryPause); ctx.Err() != nil {
			return behind
		}
	}
}

// damaged says which replica is damaged, nil if all are whole.
func (c *core) damaged() *Behind {
	for _, r := range c.replicas {
		if r.damaged.Load() != nil {
			return &Behind{fmt.Sprintf("shard %d is damaged on this node, see /readyz: ask another node", r.shard)}
		}
	}
	return nil
}

// behind says what this node lacks since it started, nil if it may answer.
func (c *core) behind() *Behind {
	if damaged := c.damaged(); damaged != nil {
		return damaged
	}
	if !c.counts.clock.isKnown() {
		return &Behind{"this node has just started and " + noTime}
	}
	return c.catchingUp()
}

// catchingUp says which replica has not caught up yet since this node started, nil if all have.
func (c *core) catchingUp() *Behind {
	for _, r := range c.replicas {
		if !r.answers.Load() && !r.hasCaughtUp() {
			return &Behind{fmt.Sprintf("this node has just started and is catching up with shard %d", r.shard)}
		}
	}
	return nil
}

// raise asks every shard's leader for the index that this moment stands for.
func (n *Node) raise(ctx context.Context, c *core, floor []uint64) error {
	errs := make([]error, len(floor))
	var asking sync.WaitGroup
	for shard, r := range c.replicas {
		asking.Go(func() {
			index, err := r.reads.join(ctx)
			floor[shard] = max(floor[shard], index)
			if err != nil {
				errs[shard] = fmt.Errorf("shard %d: %w", shard, err)
			}
		})
	}
	asking.Wait()
	if err := errors.Join(errs...); err != nil {
		return &Behind{fmt.Sprintf("no linearizable read now: %v", err)}
	}
	return nil
}
