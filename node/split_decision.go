package node

import (
	"context"
	"fmt"
	"math/bits"
	"sync"
	"time"

	"headcount/cluster"
	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/node/internal/members"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

const (
	// membershipBytes is what a membership counts for in cluster.split_at. What it takes differs between replicas.
	membershipBytes = 13
	// splitRateOver is for how long a rate is measured: a burst splits no shard.
	splitRateOver = 10 * time.Second
	// splitRateBytesMin keeps a few busy users, whose rate no split halves, from splitting a shard again and again.
	splitRateBytesMin = 512 << 10

	// A shard is saturated when its leader spends saturatedShare of the time applying entries. It applies one at a time,
	// on one processor, and replicates the next only afterwards, so the share never comes near 1.
	saturatedShare = 0.4
	saturatedFor   = time.Minute
)

// Split has the shards with the most users split until there are so many. It returns when the cluster has noted
// that. The error is an *Invalid, a *Refused, a *NotApplied or an *Unknown.
func (n *Node) Split(shards int) error {
	if shards < 1 || shards > cluster.ShardsMax {
		return &Invalid{Reason: fmt.Sprintf("a cluster has 1 to %d shards: nothing was split", cluster.ShardsMax)}
	}
	ctx, cancel := context.WithTimeout(n.ctx, members.ChangeTimeout)
	defer cancel()
	if err := n.checkMajority(ctx); err != nil {
		return err
	}
	if !n.isPlaced() {
		return members.ErrNotPlaced
	}
	document := n.document.Newest()
	if shards < len(document.Shards) {
		return fault.Refusedf("the cluster has %d shards already, and they never merge: nothing was changed", len(document.Shards))
	}
	silent := n.peers.Silent(ctx, document.NodeIDs())
	for number, shard := range document.Shards {
		if why := members.LostMajority(number, shard, silent); why != "" {
			return &Refused{Reason: why}
		}
	}
	c, err := n.born()
	if err != nil {
		return err
	}
	if err := n.room(c).ForShards(document, shards); err != nil {
		return fault.Refusedf("%v: nothing was split. Add nodes or memory first", err)
	}
	return n.members.Propose(ctx, cluster.Command{ShardsMin: shards})
}

// askForSplits has the shard split when it is too large or too busy, until ctx ends. This node leads it.
func (n *Node) askForSplits(ctx context.Context, r *replica.Replica) {
	r.TakeSubmitted()
	r.TakeApplying()
	busy := &n.memory.busy[r.Shard]
	defer busy.Store(false)
	since, strain := time.Now(), saturation{}
	wait.Every(ctx, time.Second, func() {
		c, shard := n.core.Load(), int(r.Shard)
		halving := len(c.children[shard]) != bits.OnesCount64(r.Machine.Shape().Children) // it is about to be half as large
		at, bytes := c.document.Settings, r.Machine.Stats().Memberships*membershipBytes
		due := at.SplitBytes > 0 && bytes >= at.SplitBytes
		if passed := time.Since(since); passed >= splitRateOver {
			rate := int64(float64(r.TakeSubmitted()) / passed.Seconds())
			wouldGain := at.SplitAuto && c.document.CanSplit(shard) && cluster.Relieves(c.document, shard, n.peers.Processors)
			saturated := strain.add(passed, r.TakeApplying(), wouldGain)
			busy.Store((saturated || at.SplitRate > 0 && rate >= at.SplitRate) && bytes >= splitRateBytesMin)
			due, since = due || busy.Load(), time.Now()
		}
		if !due || halving || !c.document.CanSplit(shard) || n.room(c).ForSplit(c.document, shard) != nil {
			return
		}
		if err := n.members.Propose(ctx, cluster.Command{Split: &cluster.Split{Parent: shard, Child: len(c.shards)}}); err != nil {
			n.logger.Debug("no split yet", "shard", r.Shard, "err", err)
			return
		}
		strain = saturation{}
	})
}

// saturation is for how long a shard has been saturated without a break, while a split would have relieved it.
type saturation struct{ lasted time.Duration }

// add notes a period, a part of which went into applying entries. It reports whether the shard is to split.
func (s *saturation) add(period, applying time.Duration, wouldGain bool) bool {
	if s.lasted += period; !wouldGain || applying.Seconds() < saturatedShare*period.Seconds() {
		s.lasted = 0
	}
	return s.lasted >= saturatedFor
}

// splitFindings names the splits that are held back for lack of memory, and a setting that makes needless ones. That
// a shard is too busy is known only to its leader.
func (n *Node) splitFindings() (found []finding.Finding) {
	c := n.core.Load()
	if c == nil {
		return nil
	}
	s, room := c.document, sync.OnceValue(func() cluster.Room { return n.room(c) })
	if members.HasFormerSplitDefault(s.Settings) && n.peers.LowestVersion() >= peers.VersionPreparedSplits {
		found = append(found, finding.New(finding.SplitsEarly, "cluster.split_at is 128MiB, the former default, which splits shards even where that only slows writes down"))
	}
	wanted := s.ShardsMin
	if s.Settings.SplitAuto {
		wanted = max(wanted, room().Spread(s))
	}
	if len(s.Shards) < wanted && s.CanSplit(s.Widest()) {
		if err := room().ForNextOf(s, wanted); err != nil {
			found = append(found, finding.New(finding.SplitBlocked, "the split to %d shards is held back: %v", wanted, err))
		}
	}
	if s.Settings.SplitAuto && wanted <= len(s.Shards) && len(s.Nodes) > s.Settings.Replicas && n.memory.full.Load() != nil {
		if err := room().ForData(s); err != nil {
			found = append(found, finding.New(finding.SplitBlocked, "no split or move would end the lack of memory on these %d nodes: %v", len(s.Nodes), err))
		}
	}
	for shard := range s.Shards {
		if !s.CanSplit(shard) || !n.memory.busy[shard].Load() && !c.isTooLarge(shard) {
			continue
		}
		if err := room().ForSplit(s, shard); err != nil { // the first stands for all: shards grow alike
			return append(found, finding.New(finding.SplitBlocked, "the split of shard %d (cluster.split_at) is held back: %v", shard, err).In(shard))
		}
	}
	return found
}

// isTooLarge reports whether a shard's live memberships alone have reached cluster.split_at.
func (c *core) isTooLarge(shard int) bool {
	at := c.document.Settings.SplitBytes
	if at == 0 {
		return false
	}
	_, memberships := c.sizeOf(shard)
	return memberships*membershipBytes >= at
}
