package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/groups"
	"headcount/node/internal/members"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// shardHealth is how a shard as a whole fares, by what all nodes report. It tells a shard that is down from a node
// that is behind. It counts checks, one per peers.ReportEvery, so that a pause of this process adds nothing.
type shardHealth struct {
	led        atomic.Int64 // checks in a row that found a leader which is caught up
	unled      atomic.Int64 // that did not
	leaderless atomic.Int64 // that found no leader at all
}

// isLed reports whether the shard has worked for long enough that a healthy node has caught up.
func (h *shardHealth) isLed() bool {
	return time.Duration(h.led.Load())*peers.ReportEvery > replica.BehindMax
}

func (h *shardHealth) unledFor() time.Duration {
	return time.Duration(h.unled.Load()) * peers.ReportEvery
}

func (h *shardHealth) leaderlessFor() time.Duration {
	return time.Duration(h.leaderless.Load()) * peers.ReportEvery
}

// isDown reports whether the shard has been without a leader for longer than any election takes.
func (h *shardHealth) isDown() bool { return h.leaderlessFor() > replica.AgeMax }

// watchShards keeps the health of all shards until ctx ends.
func (n *Node) watchShards(ctx context.Context) {
	count := func(inARow *atomic.Int64, holds bool) {
		if holds {
			inARow.Add(1)
		} else {
			inARow.Store(0)
		}
	}
	wait.Every(ctx, peers.ReportEvery, func() {
		c := n.core.Load()
		if c == nil {
			return
		}
		for number, s := range c.shards {
			exists, current := s.leadership()
			count(&s.health.led, current)
			count(&s.health.unled, !current)
			// A child has no leader before its parent has split, which is no fault while the parent has one.
			isAwaited := number >= len(c.established()) && c.shards[c.placed[number].Parent].health.leaderlessFor() == 0
			count(&s.health.leaderless, !exists && !isAwaited)
		}
		n.changed.Notify()
	})
}

// leadership says whether any node leads the shard, and whether that one has applied what it has committed.
func (s *shard) leadership() (exists, current bool) {
	leader, _, exists := s.node.peers.Leader(groups.ShardName(s.number), s.node.core.Load().placed[s.number].Nodes())
	if r := s.whole(); r != nil {
		if r.SettledTerm() != 0 {
			return true, r.Age() <= replica.BehindMax
		}
		id, _ := r.Group.Leader()
		exists = exists || id != ""
	}
	told, _ := s.mirror.Leader()
	return exists || told != "" && s.age() <= replica.BehindMax, leader.IsCurrent()
}

// hasLeader looks now, where [shardHealth] may be half a second old.
func (s *shard) hasLeader() bool {
	exists, _ := s.leadership()
	return exists
}

// checkUp refuses a write at once if others have waited in vain for a leader. Writes that wait take up the
// connections of clients, which have writes for other shards too.
func (s *shard) checkUp() error {
	down := s.health.leaderlessFor()
	if down <= max(s.node.options.WriteTimeout, replica.AgeMax) || s.hasLeader() {
		return nil
	}
	return &NotApplied{Reason: fmt.Sprintf("shard %d has had no leader for at least %v: %s", s.number, down, s.advice()), RetryAfter: time.Second}
}

// advice says what to do about a shard that does not answer.
func (s *shard) advice() string {
	placed := s.node.core.Load().placed[s.number]
	if why := members.WhomToStart(placed, s.node.peers.Missing(placed.Voters)); why != "" {
		return why
	}
	return "ask again, and see headcount status"
}
