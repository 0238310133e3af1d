package node

import (
	"context"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/raftgroup"
)

const (
	// membershipBytes is what a membership counts for in cluster.split_at. What it takes differs between replicas.
	membershipBytes = 13
	// splitRateOver is for how long a rate is measured: a burst splits no shard.
	splitRateOver = 10 * time.Second
	// splitRateBytesMin keeps a few busy users, whose rate no split halves, from splitting a shard again and again.
	splitRateBytesMin = 512 << 10
)

// Split has the shards with the most users split until there are so many. It returns when the cluster has noted
// that. The error is an *Invalid, a *Refused, a *NotApplied or an *Unknown.
func (n *Node) Split(shards int) error {
	if shards < 1 || shards > cluster.ShardsMax {
		return &Invalid{fmt.Sprintf("a cluster has 1 to %d shards: nothing was split", cluster.ShardsMax)}
	}
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	if err := n.checkMajority(ctx); err != nil {
		return err
	}
	if !n.isPlaced() {
		return errNotPlaced
	}
	document := n.document()
	if shards < len(document.Shards) {
		return refused("the cluster has %d shards already, and they never merge: nothing was changed", len(document.Shards))
	}
	silent := n.silent(ctx, document.NodeIDs())
	for number, shard := range document.Shards {
		if why := lostMajority(number, shard, silent); why != "" {
			return &Refused{why}
		}
	}
	if err := n.checkRoomFor(shards); err != nil {
		return err
	}
	return n.propose(ctx, cluster.Command{ShardsMin: shards})
}

// checkRoomFor refuses a number of shards that would make the memory of nodes like this one full: each needs some of
// its own.
func (n *Node) checkRoomFor(shards int) error {
	c, all := n.core.Load(), int64(0)
	for _, bytes := range c.usedBytes() {
		all += bytes
	}
	nodes := len(c.document.Nodes)
	held := (shards*min(c.document.Settings.Replicas, nodes) + nodes - 1) / nodes
	used, budget := all*int64(held)/int64(shards), n.options.budgetFor(n.options.MemoryLimit, held)
	if n.options.MemoryLimit > 0 && shards > len(c.shards) && used > budget {
		return refused("with %d shards a node would have %d MiB of memberships, and room for %d: nothing was split. Add nodes or memory first", shards, used>>20, budget>>20)
	}
	return nil
}

// askForSplits has the shard split when it is too large or too busy, until ctx ends. This node leads it.
func (r *replica) askForSplits(ctx context.Context) {
	r.submitted.Store(0)
	since := time.Now()
	every(ctx, time.Second, func() {
		rate := int64(0)
		if passed := time.Since(since); passed >= splitRateOver {
			rate, since = int64(float64(r.submitted.Swap(0))/passed.Seconds()), time.Now()
		}
		c := r.node.core.Load()
		if len(c.children[r.shard]) != bits.OnesCount64(r.machine.Shape().Children) {
			return // it is about to be half as large
		}
		at, bytes := c.document.Settings, r.machine.Stats().Memberships*membershipBytes
		due := at.SplitBytes > 0 && bytes >= at.SplitBytes || at.SplitRate > 0 && rate >= at.SplitRate && bytes >= splitRateBytesMin
		if !due || !c.document.CanSplit(int(r.shard)) || r.node.checkRoomFor(len(c.shards)+1) != nil {
			return
		}
		if err := r.node.propose(ctx, cluster.Command{Split: &cluster.Split{Parent: int(r.shard), Child: len(c.shards)}}); err != nil {
			r.logger.Debug("no split yet", "err", err)
		}
	})
}

// proposeSplits writes the splits of the document to the shard's log, until ctx ends.
func (r *replica) proposeSplits(ctx context.Context) {
	var split cluster.Split
	isOwed := func(c *core) (splitting bool) {
		split, splitting = c.document.Splitting()
		return splitting && split.Parent == int(r.shard) && !r.machine.Shape().HasChild(split.Child)
	}
	for ctx.Err() == nil && r.node.awaitCore(ctx, isOwed) != nil {
		began := time.Now()
		if _, err := r.group.Apply(ctx, fsm.AppendSplit(nil, uint32(split.Child))); err != nil {
			pause(ctx, retryPauseMax)
			continue
		}
		r.submitted.Store(0)
		r.logger.Info("shard split", "child", split.Child, "took", time.Since(began).Round(time.Millisecond))
	}
}

// adopt makes this node's replica of a child, while the parent applies the split. It does not if there is one, or
// if the child has begun without it: then this node may have had one and deleted it.
func (r *replica) adopt(child uint32, build func() *fsm.Machine) {
	n := r.node
	r.halving = true
	c := n.awaitCore(r.ctx, func(c *core) bool { return int(child) < len(c.shards) })
	if c == nil {
		return // the next start applies the split again
	}
	s := c.shards[child]
	s.opening.Lock()
	defer s.opening.Unlock()
	placed := n.core.Load().placed[child]
	if !placed.New || !placed.IsOn(r.self) || s.hasData() {
		return
	}
	machine := build()
	var made *replica
	err := raftgroup.Seed(offlineGroup(n.options, n.options.DataDir, shardName(child), machine), machine.Index(), placed.Voters...)
	if err == nil {
		made, err = s.openReplica(machine, false)
	}
	if err != nil {
		n.options.Fatal(fmt.Errorf("splitting shard %d: %w", r.shard, err))
		return
	}
	if r.caughtUp.Load() {
		made.caughtUp.Store(true)
		made.answers.Store(true)
	}
}

func (r *replica) hasNewChild(c *core) bool {
	return r.machine.Shape().Children>>len(c.established()) != 0
}

// tidyAfterSplits frees the state from before a split, and has a snapshot taken, so that neither a restart nor a
// move needs the whole of it again.
func (r *replica) tidyAfterSplits() {
	for {
		if r.halved.await(r.ctx.Done(), 0); r.ctx.Err() != nil {
			return
		}
		r.node.memory.garbage.notify()
		r.node.awaitCore(r.ctx, func(c *core) bool { return !r.hasNewChild(c) && !c.placed[r.shard].IsMoving() })
		r.group.WantSnapshot()
	}
}

// sendOn sends the writes of a batch whose users have moved to the shards that have them now, and waits for them.
func (s *shard) sendOn(b *batch) {
	ctx, cancel := context.WithDeadline(s.node.ctx, b.due)
	defer cancel()
	var records []fsm.Record
	var positions []int
	rest := b.records
	for i, status := range b.statuses {
		var r fsm.Record
		if r, rest, _ = fsm.NextRecord(rest); status == fsm.Moved { // this node has encoded them
			records, positions = append(records, r), append(positions, i)
		}
	}
	// One core for all, so that the writes of a user take one way, in order.
	c := s.node.awaitCore(ctx, func(c *core) bool {
		return !slices.ContainsFunc(records, func(r fsm.Record) bool { return c.shardOf(r.ID) == s })
	})
	b.moved = make(map[int]ticket, len(records))
	unheard := &NotApplied{Reason: fmt.Sprintf("shard %d has split, and this node has not heard how: ask another node", s.number), RetryAfter: time.Second}
	for i, r := range records {
		t, err := ticket{}, error(unheard)
		if c != nil {
			t, err = c.shardOf(r.ID).add(r, nil, true)
		}
		if err != nil {
			t.batch = &batch{err: err}
		}
		b.moved[positions[i]] = t
	}
	for _, t := range b.moved {
		if t.batch.done != nil {
			<-t.batch.done
		}
	}
}
