package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"headcount/cluster"
)

// await waits until this node's counts are as fresh as asked. It returns which entries they include at least; nil
// when nothing was asked. A node that has started answers nothing until it has caught up: it begins empty.
func (n *Node) await(r Read) (floor, error) {
	c, err := n.born()
	if err != nil {
		return nil, err
	}
	if !r.Linearizable && len(r.Min) == 0 {
		return nil, n.behind()
	}
	if err := c.damaged(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, readTimeout)
	defer cancel()
	for _, m := range r.Min {
		if err := n.awaitShard(ctx, m.Shard); err != nil {
			return nil, err
		}
	}
	for ; ctx.Err() == nil; pause(ctx, retryPause) {
		if least, err := n.reach(ctx, n.core.Load(), r); !errors.Is(err, errInFlux) {
			return least, err
		}
	}
	return nil, errInFlux
}

// awaitShard waits for a shard that a version names, which may have been split off a moment ago.
func (n *Node) awaitShard(ctx context.Context, shard uint32) error {
	has := func(c *core) bool { return int(shard) < len(c.shards) }
	if has(n.core.Load()) {
		return nil
	}
	if n.isPlaced() && shard < cluster.ShardsMax {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		if n.awaitCore(ctx, has) != nil {
			return nil
		}
		if !n.group.IsLeader() && time.Since(n.group.LastContact()) > attemptTimeout/2 {
			return &Behind{fmt.Sprintf("this node knows no shard %d, and has not heard from the cluster lately: ask another node", shard)}
		}
	}
	return &Invalid{fmt.Sprintf("there is no shard %d here: the version is of another cluster, leave it out", shard)}
}

// reach does what [Node.await] does with the shards of one core. It fails with errInFlux if they turn out to be too few.
func (n *Node) reach(ctx context.Context, c *core, r Read) (floor, error) {
	least := make(floor, len(c.shards))
	for _, m := range r.Min {
		least[m.Shard] = max(least[m.Shard], m.Index)
	}
	if r.Linearizable {
		if err := c.raise(ctx, least); err != nil {
			return nil, err
		}
	}
	for err := n.behind(); err != nil; err = n.behind() {
		if pause(ctx, retryPause); ctx.Err() != nil {
			return nil, err
		}
	}
	for _, s := range c.shards {
		if index := least.of(s); index > 0 && s.waitIndex(ctx, index) != nil {
			return nil, &Behind{fmt.Sprintf("this node has not reached index %d of shard %d within %v", index, s.number, readTimeout)}
		}
		if of := s.counts(); r.Linearizable && (of == nil || of.Shape().Children>>len(c.shards) != 0) {
			return nil, errInFlux
		}
	}
	return least, nil
}

// damaged says which replica is damaged, nil if all are whole.
func (c *core) damaged() error {
	for _, s := range c.shards {
		if why := s.whyDamaged(); why != "" {
			return &Behind{why}
		}
	}
	return nil
}

// behind says what this node lacks, nil if it may answer.
func (n *Node) behind() error {
	c := n.core.Load()
	if err := c.damaged(); err != nil {
		return err
	}
	if !n.clock.isKnown() {
		return &Behind{"this node has just started and " + noTime}
	}
	// Once it has had all counts, a read waits for those that a split or a move has left it without for a moment.
	waits := c.document.IsPlaced() && n.caughtUp.Load()
	for _, s := range c.established() {
		if s.mirror.tooOld.Load() {
			return &Behind{fmt.Sprintf("no replica of shard %d has answered for %v (cluster.mirror_age_max): ask another node, and see /cluster", s.number, n.options.MirrorAgeMax)}
		}
		if !waits && s.counts() == nil {
			return &Behind{fmt.Sprintf("this node has just started and is catching up with shard %d", s.number)}
		}
	}
	if !n.caughtUp.Load() {
		n.caughtUp.Store(true)
	}
	return nil
}

// raise asks every shard's leader for the index that this moment stands for.
func (c *core) raise(ctx context.Context, least floor) error {
	errs := make([]error, len(least))
	var asking sync.WaitGroup
	for shard, s := range c.shards {
		asking.Go(func() {
			index, err := s.reads.join(ctx)
			least[shard] = max(least[shard], index)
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
