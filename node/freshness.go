package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"headcount/cluster"
	"headcount/node/internal/clock"
	"headcount/node/internal/peers"
)

// await waits until this node's counts are as fresh as asked. It returns which entries they include at least; nil
// when nothing was asked. A node that has started answers nothing until it has caught up: it begins empty.
func (n *Node) await(r Read) (floor, error) {
	c, err := n.born()
	if err != nil {
		return nil, err
	}
	if r.isLocal() {
		return nil, n.behind()
	}
	if err := c.damaged(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(n.ctx, readTimeout)
	defer cancel()
	named, err := n.floorOf(ctx, r.Min)
	if err != nil {
		return nil, err
	}
	return outOfFlux(ctx, n, func() (floor, error) { return n.reach(ctx, n.core.Load(), r, named) })
}

// floorOf returns what a version asks of each shard, once this node knows them all.
func (n *Node) floorOf(ctx context.Context, version []ShardIndex) (least floor, _ error) {
	for _, m := range version {
		if isOfAncestor(n.document.Newest().Birth, m) {
			continue
		}
		if err := n.awaitShard(ctx, m.Shard); err != nil {
			return nil, err
		}
		for len(least) <= int(m.Shard) {
			least = append(least, 0)
		}
		least[m.Shard] = max(least[m.Shard], m.Index)
	}
	return least, nil
}

// isOfAncestor reports whether an entry is from before this cluster was restored or recovered. Every state is later
// than that, also if the old cluster had split off shards that this one lacks.
func isOfAncestor(birth *cluster.Birth, m ShardIndex) bool {
	return len(birth.Ancestors) > 0 && m.Shard < cluster.ShardsMax && m.Index < slices.Min(birth.Ancestors[0].Indexes)+forkGap
}

// awaitShard waits for a shard that a version names, which may have been split off a moment ago.
func (n *Node) awaitShard(ctx context.Context, shard uint32) error {
	has := func(c *core) bool { return int(shard) < len(c.shards) }
	if has(n.core.Load()) {
		return nil
	}
	if n.isPlaced() && shard < cluster.ShardsMax {
		ctx, cancel := context.WithTimeout(ctx, peers.AttemptTimeout)
		defer cancel()
		if n.awaitCore(ctx, has) != nil {
			return nil
		}
		if !n.groups.Cluster().IsLeader() && time.Since(n.groups.Cluster().LastContact()) > peers.AttemptTimeout/2 {
			return &Behind{Reason: fmt.Sprintf("this node knows no shard %d, and has not heard from the cluster lately: ask another node", shard)}
		}
	}
	return &Invalid{Reason: fmt.Sprintf("there is no shard %d here: the version is of another cluster, leave it out", shard)}
}

// reach does what [Node.await] does with the shards of one core. It fails with errInFlux if they turn out to be too few.
func (n *Node) reach(ctx context.Context, c *core, r Read, named floor) (floor, error) {
	least := make(floor, len(c.shards))
	copy(least, named)
	if r.Linearizable {
		if err := c.raise(ctx, least); err != nil {
			return nil, err
		}
	}
	if err := n.awaitNoError(ctx, n.behind); err != nil {
		return nil, err
	}
	for _, s := range c.shards {
		if err := s.reach(ctx, least.of(s)); err != nil {
			return nil, err
		}
		if of := s.counts(); r.Linearizable && (of == nil || of.Shape().Children>>len(c.shards) != 0) {
			return nil, errInFlux
		}
	}
	return least, nil
}

// reach waits until the shard's counts include an entry; 0 is none.
func (s *shard) reach(ctx context.Context, index uint64) error {
	if index > 0 && !s.waitIndex(ctx, index) {
		return &Behind{Reason: fmt.Sprintf("this node has not reached index %d of shard %d within %v", index, s.number, readTimeout)}
	}
	return nil
}

// damaged says which replica is damaged, nil if all are whole.
func (c *core) damaged() error {
	for _, s := range c.shards {
		if why := s.whyDamaged(); why != "" {
			return &Behind{Reason: why}
		}
	}
	return nil
}

// behind says what this node lacks, nil if it may answer for all shards.
func (n *Node) behind() error {
	c := n.core.Load()
	if err := c.damaged(); err != nil {
		return err
	}
	for _, s := range c.established() {
		if err := s.behind(); err != nil {
			return err
		}
	}
	if !n.caughtUp.Load() {
		n.caughtUp.Store(true)
	}
	return nil
}

// behind says what this node lacks, nil if it may answer for this shard.
func (s *shard) behind() error {
	switch n := s.node; {
	case !n.clock.IsKnown():
		return &Behind{Reason: "this node has just started and " + clock.NoTime}
	case s.unanswered.Load():
		return &Behind{Reason: fmt.Sprintf("no replica of shard %d has answered for %v (cluster.mirror_age_max): %s", s.number, n.options.MirrorAgeMax, s.advice())}
	case n.caughtUp.Load() && n.isPlaced():
		return nil // a read waits for counts that a split or a move has left this node without for a moment
	case s.counts() == nil && s.health.isDown():
		return &Behind{Reason: fmt.Sprintf("shard %d has no leader, and this node has no earlier state of it: %s", s.number, s.advice())}
	case s.counts() == nil:
		return &Behind{Reason: fmt.Sprintf("this node is catching up with shard %d: ask another node", s.number)}
	}
	return nil
}

// raise asks every shard's leader for the index that this moment stands for.
func (c *core) raise(ctx context.Context, least floor) error {
	failures := make([]string, len(least))
	var asking sync.WaitGroup
	for shard, s := range c.shards {
		asking.Go(func() {
			index, err := s.reads.join(ctx)
			least[shard] = max(least[shard], index)
			if err != nil {
				failures[shard] = s.noReadIndex(err)
			}
		})
	}
	asking.Wait()
	if failures = slices.DeleteFunc(failures, func(f string) bool { return f == "" }); len(failures) > 0 {
		return &Behind{Reason: "no linearizable read now: " + strings.Join(failures, "; ")}
	}
	return nil
}

// noReadIndex says why a linearizable read of this shard has failed, and what to do.
func (s *shard) noReadIndex(err error) string {
	return fmt.Sprintf("shard %d: %v (%s)", s.number, err, s.advice())
}
