package node

import (
	"context"
	"slices"
	"time"

	"headcount/internal/wait"
	"headcount/node/internal/clock"
)

var errWasAbsent = &NotApplied{
	Reason:     "this node was suspended or cut off, and cannot tell for how long the request has waited: repeat it",
	RetryAfter: time.Second,
}

// keepPresence notes that this node runs and hears others, until ctx ends.
func (n *Node) keepPresence(ctx context.Context) {
	wait.Every(ctx, clock.BeatEvery, func() {
		ids := n.document.Newest().NodeIDs()
		hears := len(ids) == 1 || slices.ContainsFunc(ids, func(id string) bool { return id != n.options.Self.ID && n.peers.Alive(id) })
		if absence := n.presence.Beat(time.Now(), hears); absence > 0 {
			n.logger.Warn("this process has stood still, and refuses the writes that may have waited meanwhile", "for", absence.Round(time.Second))
		}
	})
}

// CheckTimely returns a *NotApplied for a write that may have waited while this node was suspended or cut off. Its
// client sent it at some time after sent.
func (n *Node) CheckTimely(sent, now time.Time) error {
	if !n.presence.Vouches(sent, now) {
		return errWasAbsent
	}
	return nil
}

func (n *Node) checkPresent() error {
	now := time.Now()
	return n.CheckTimely(now, now)
}

// LateMax returns for how long a write that has passed [Node.CheckTimely] may take effect. Beside an absence that is too
// short to notice, it has the time of two batches, because a split sends it on in a second one.
func (n *Node) LateMax() time.Duration { return clock.AbsentAfter + 2*n.options.WriteTimeout }
