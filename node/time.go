package node

import (
	"context"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/clock"
)

// keepClock has the cluster's time follow the nodes' clocks until ctx ends.
func (n *Node) keepClock(ctx context.Context) {
	wait.Every(ctx, clock.FollowEvery, func() {
		if s := n.document.Newest(); s.Birth != nil {
			n.clock.Follow(n.clock.Read(), s, n.logTime())
		}
	})
}

// logTime returns the latest time in the logs of this node's shards and in the others' reports, since 1970; 0
// until it has caught up with those that are not down.
func (n *Node) logTime() (latest time.Duration) {
	c := n.core.Load()
	if c == nil || n.clock.IsCertain() {
		return 0
	}
	for _, s := range c.established() {
		if r := s.serving(); r != nil {
			latest = max(latest, time.Duration(r.machine.Stats().Time)*time.Second)
		} else if c.placed[s.number].StaysOn(n.options.Self.ID) && s.health.leaderlessFor() <= ageMax {
			return 0
		}
	}
	for id := range c.document.Nodes {
		if r, heard := n.peers.Latest(id); heard {
			latest = max(latest, r.LogTime)
		}
	}
	return latest
}

// Now returns the cluster's time.
func (n *Node) Now() time.Time { return n.clock.Time() }
