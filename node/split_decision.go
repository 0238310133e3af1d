package node

import (
	"context"
	"fmt"
	"math/bits"
	"time"

	"headcount/cluster"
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

// splitAsAsked begins the next of the splits that an operator has asked for. This node leads the cluster group.
func (n *Node) splitAsAsked(ctx context.Context, load cluster.Load) {
	if s := n.cluster.State(); len(s.Shards) < s.ShardsMin && s.CanSplit(s.Widest()) && !load.Leaderless[s.Widest()] {
		n.try(ctx, cluster.Command{Split: &cluster.Split{Parent: s.Widest(), Child: len(s.Shards)}}, "a shard is to split", "shard", s.Widest())
	}
}
