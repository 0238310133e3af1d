package shards

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/fault"
	"headcount/node/internal/groups"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/node/internal/topology"
)

// Health is how a shard as a whole fares, by what all nodes report. It tells a shard that is down from a node
// that is behind. It counts checks, one per peers.ReportEvery, so that a pause of this process adds nothing.
type Health struct {
	led        atomic.Int64 // checks in a row that found a leader which is caught up
	unled      atomic.Int64 // that did not
	leaderless atomic.Int64 // that found no leader at all
}

// IsLed reports whether the shard has worked for long enough that a healthy node has caught up.
func (h *Health) IsLed() bool {
	return time.Duration(h.led.Load())*peers.ReportEvery > replica.BehindMax
}

// UnledFor returns for how long no leader has been caught up.
func (h *Health) UnledFor() time.Duration {
	return time.Duration(h.unled.Load()) * peers.ReportEvery
}

// LeaderlessFor returns for how long the shard has had no leader at all.
func (h *Health) LeaderlessFor() time.Duration {
	return time.Duration(h.leaderless.Load()) * peers.ReportEvery
}

// IsDown reports whether the shard has been without a leader for longer than any election takes.
func (h *Health) IsDown() bool { return h.LeaderlessFor() > replica.AgeMax }

// Watch keeps the health of all shards until ctx ends.
func (set *Set) Watch(ctx context.Context) {
	count := func(inARow *atomic.Int64, holds bool) {
		if holds {
			inARow.Add(1)
		} else {
			inARow.Store(0)
		}
	}
	wait.Every(ctx, peers.ReportEvery, func() {
		c := set.Core()
		if c == nil {
			return
		}
		for number, s := range c.Shards {
			exists, current := s.leadership()
			count(&s.Health.led, current)
			count(&s.Health.unled, !current)
			// A child has no leader before its parent has split, which is no fault while the parent has one.
			isAwaited := number >= len(c.Established()) && c.Shards[c.Placed[number].Parent].Health.LeaderlessFor() == 0
			count(&s.Health.leaderless, !exists && !isAwaited)
		}
		set.Changed.Notify()
	})
}

// leadership says whether any node leads the shard, and whether that one has applied what it has committed.
func (s *Shard) leadership() (exists, current bool) {
	leader, _, exists := s.set.Peers.Leader(groups.ShardName(s.Number), s.set.Core().Placed[s.Number].Nodes())
	if r := s.Whole(); r != nil {
		if r.SettledTerm() != 0 {
			return true, r.Age() <= replica.BehindMax
		}
		id, _ := r.Group.Leader()
		exists = exists || id != ""
	}
	told, _ := s.Mirror.Leader()
	return exists || told != "" && s.Age() <= replica.BehindMax, leader.IsCurrent()
}

// HasLeader reports whether the shard has a leader now, whereas [Health] may be half a second old.
func (s *Shard) HasLeader() bool {
	exists, _ := s.leadership()
	return exists
}

// CheckUp refuses a write at once if the shard has had no leader for longer than a write would wait. Waiting writes would
// occupy the connections of clients, which have writes for other shards too.
func (s *Shard) CheckUp() error {
	down := s.Health.LeaderlessFor()
	if down <= max(s.set.WriteTimeout, replica.AgeMax) || s.HasLeader() {
		return nil
	}
	return &fault.NotApplied{Reason: fmt.Sprintf("shard %d has had no leader for at least %v: %s", s.Number, down, s.Advice()), RetryAfter: time.Second}
}

// Advice says what to do about a shard that does not answer.
func (s *Shard) Advice() string {
	placed := s.set.Core().Placed[s.Number]
	if why := topology.WhomToStart(placed, s.set.Peers.Missing(placed.Voters)); why != "" {
		return why
	}
	return "ask again, and see headcount status"
}
