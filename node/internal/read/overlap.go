package read

import (
	"context"
	"fmt"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node/internal/fault"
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

// Overlap adds up the overlaps of the shards. It is a heavy read.
func (rd *Reader) Overlap(ctx context.Context, r Freshness, titles []string) (Overlap, error) {
	return heavyRead(ctx, rd, &rd.Scans.overlaps, r, func(ctx context.Context, c *core, least floor) (sum Overlap, err error) {
		for _, title := range titles {
			sum.Segments = append(sum.Segments, SegmentCount{Title: title})
		}
		err = overlapQuery.askAll(ctx, c, least, overlapOf{titles, rd.Clock.Now()}, sum.add, audience.Segments(titles...)...)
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

func (q overlapOf) scanned() audience.Operands { return audience.Segments(q.Titles...) }

func (q overlapOf) isQuick(m *fsm.Machine) bool { return m.IsQuickOverlap(q.Titles) }

var overlapQuery = query[overlapOf, fsm.Overlap]{peers.KindOverlap, heavyTimeout, func(ctx context.Context, _ *Reader, r *replica.Replica, q overlapOf) (fsm.Overlap, error) {
	if len(q.Titles) < 2 || len(q.Titles) > fsm.OverlapTitlesMax {
		return fsm.Overlap{}, &fault.Invalid{Reason: fmt.Sprintf("an overlap of %d segments: name 2 to %d", len(q.Titles), fsm.OverlapTitlesMax)}
	}
	return r.Machine.Overlap(ctx, q.Now, q.Titles)
}}
