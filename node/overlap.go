package node

import (
	"context"
	"fmt"

	"headcount/fsm"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// Overlap is how much of some segments is the same users, summed over the shards,
// each as it was at one moment.
type Overlap struct {
	Segments     []SegmentCount // in the order asked for
	Intersection int64          // users who are in all of them
	Union        int64          // users who are in any of them
}

// Overlap counts the live memberships of 2 to [fsm.OverlapTitlesMax] distinct
// segments, together and each. It waits and fails as [Node.Audience] does.
func (n *Node) Overlap(ctx context.Context, r Read, titles []string) (Overlap, error) {
	return heavyRead(ctx, n, &n.scans.overlaps, r, func(ctx context.Context, c *core, least floor) (sum Overlap, err error) {
		for _, title := range titles {
			sum.Segments = append(sum.Segments, SegmentCount{Title: title})
		}
		err = overlapQuery.askAll(ctx, c, least, overlapOf{titles, n.clock.Now()}, sum.add, titles...)
		return sum, err
	})
}

func (sum *Overlap) add(o fsm.Overlap) {
	for i := range min(len(o.Segments), len(sum.Segments)) {
		sum.Segments[i].UsersCount += o.Segments[i]
	}
	sum.Intersection += o.Intersection
	sum.Union += o.Union
}

type overlapOf struct {
	Titles []string
	Now    int64
}

func (q overlapOf) scanned() []string { return q.Titles }

var overlapQuery = query[overlapOf, fsm.Overlap]{peers.KindOverlap, heavyTimeout, func(ctx context.Context, _ *Node, r *replica.Replica, q overlapOf) (fsm.Overlap, error) {
	if len(q.Titles) < 2 || len(q.Titles) > fsm.OverlapTitlesMax {
		return fsm.Overlap{}, &Invalid{Reason: fmt.Sprintf("an overlap of %d segments: name 2 to %d", len(q.Titles), fsm.OverlapTitlesMax)}
	}
	return r.Machine.Overlap(ctx, q.Now, q.Titles)
}}
