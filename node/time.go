package node

import (
	"context"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/clock"
	"headcount/node/internal/replica"
)

// keepClock has the cluster's time follow the nodes' clocks until ctx ends.
func (n *Node) keepClock(ctx context.Context) {
	wait.Every(ctx, clock.FollowEvery, func() {
		if s := n.document.Newest(); s.Birth != nil {
			wasKnown := n.clock.IsKnown()
			n.clock.Follow(n.clock.Read(), s, n.logTime())
			if !wasKnown && n.clock.IsKnown() {
				n.shards.Changed.Notify()
			}
		}
	})
}

// logTime returns the latest time in the logs of this node's shards and in the others' reports, since 1970; 0 if the
// cluster's time is certain, or until this node has caught up with the shards that are not down.
func (n *Node) logTime() (latest time.Duration) {
	c := n.shards.Core()
	if c == nil || n.clock.IsCertain() {
		return 0
	}
	for _, s := range c.Established() {
		if r := s.Serving(); r != nil {
			latest = max(latest, time.Duration(r.Machine.Stats().Time)*time.Second)
		} else if c.Placed[s.Number].StaysOn(n.options.Self.ID) && s.Health.LeaderlessFor() <= replica.AgeMax {
			return 0
		}
	}
	for id := range c.Document.Nodes {
		if r, heard := n.peers.Latest(id); heard {
			latest = max(latest, r.LogTime)
		}
	}
	return latest
}

// Now returns the cluster's time. Until that is known, it returns this machine's time: see [Node.CheckTime].
func (n *Node) Now() time.Time { return n.clock.Time() }

// BucketSeconds returns the width of the cluster's buckets, 0 until the cluster is created.
func (n *Node) BucketSeconds() int64 {
	if birth := n.document.Newest().Birth; birth != nil {
		return birth.BucketSeconds
	}
	return 0
}
