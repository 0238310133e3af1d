package read

import (
	"cmp"
	"context"
	"slices"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// History adds up the ticks of the shards. They tick at the same scheduled instants, each by an entry of its own log.
// A tick that one of them has not applied here yet, or does not keep any more, is left out: a sum over the others
// would be a count that never was.
func (rd *Reader) History(r Freshness, title []byte, from, to int64) ([]Point, error) {
	return fresh(rd, r, func(c *core, least floor) ([]Point, error) {
		return c.history(context.Background(), least, period{title, from, to})
	})
}

func (c *core) history(ctx context.Context, least floor, q period) ([]Point, error) {
	var shards [][]fsm.HistoryCount
	err := historyQuery.askAll(ctx, c, least, q, func(counts []fsm.HistoryCount) { shards = append(shards, counts) }, audience.Titled(string(q.Title)))
	if err != nil {
		return nil, err
	}
	return sumHistory(shards), nil
}

// period without a Title asks only for the ticks.
type period struct {
	Title    []byte
	From, To int64
}

var historyQuery = query[period, []fsm.HistoryCount]{peers.KindHistory, peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q period) ([]fsm.HistoryCount, error) {
	return r.Machine.SegmentHistory(q.Title, q.From, q.To), nil
}}

// sumHistory adds up the ticks that all shards have. Each shard's ascend.
func sumHistory(shards [][]fsm.HistoryCount) []Point {
	var points []Point
	for _, c := range shards[0] {
		points = append(points, Point{c.At, c.Count, c.CountedAt})
	}
	for _, shard := range shards[1:] {
		kept := points[:0]
		for _, p := range points {
			i, found := slices.BinarySearchFunc(shard, p.At, func(c fsm.HistoryCount, at int64) int { return cmp.Compare(c.At, at) })
			if found {
				kept = append(kept, Point{p.At, p.UsersCount + shard[i].Count, max(p.CountedAt, shard[i].CountedAt)})
			}
		}
		points = kept
	}
	return points
}
