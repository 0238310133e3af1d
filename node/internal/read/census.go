package read

import (
	"context"
	"maps"
	"math"

	"headcount/cluster"
	"headcount/fsm"
	"headcount/node/internal/fault"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
	"headcount/pg/compare"
)

const (
	censusAhead      = 30      // seconds, in which the shards must have answered
	censusWrittenMax = 200_000 // users of all shards
)

var errCopyBehind = &fault.Behind{Reason: "the database lacks too many writes to be compared with the cluster: see headcount status"}

type censusOf struct {
	Cursors []uint64 // by shard; nil: the database lacks nothing
	At      int64
}

func (q censusOf) cursor(shard uint32) uint64 {
	switch {
	case q.Cursors == nil:
		return math.MaxUint64
	case int(shard) < len(q.Cursors):
		return q.Cursors[shard]
	}
	return 0
}

// weight allows for the users in [fsm.Settled.Written].
func (censusOf) weight(s cluster.Settings) int64 { return weightOfAllTitles(s) + 16 }

type settled struct {
	fsm.Settled
	Shard uint32
	OK    bool
}

var censusQuery = query[censusOf, settled]{peers.KindCensus, 3 * peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q censusOf) (settled, error) {
	s, ok := r.Machine.Settled(q.cursor(r.Shard), q.At)
	for parent, index := range r.Machine.OutboxAfter() { // or writes of its users are in that shard's outbox
		ok = ok && q.cursor(parent) >= index
	}
	return settled{s, r.Shard, ok && r.Machine.Stats().Settings.OutboxBytesMax > 0}, nil
}}

// Census adds up [fsm.Machine.Settled], for a snapshot of a database that was taken before the call.
func (rd *Reader) Census(ctx context.Context, cursors []uint64) (compare.Census, error) {
	return fresh(rd, Freshness{Linearizable: true}, func(c *core, least floor) (compare.Census, error) {
		width, ok := c.Document.Birth.BucketSeconds, true
		sum := compare.Census{
			At: ((rd.Clock.Now()+censusAhead)/width + 1) * width, BucketSeconds: width, Indexes: make([]uint64, len(c.Shards)),
			Counts: map[string]int64{}, Written: map[string][]string{}, Changed: []string{},
		}
		err := censusQuery.askAll(ctx, c, least, censusOf{cursors, sum.At}, func(s settled) {
			if ok = ok && s.OK && len(sum.Written) < censusWrittenMax; !ok {
				return
			}
			for title, count := range s.Counts {
				sum.Counts[title] += count
			}
			maps.Copy(sum.Written, s.Written)
			sum.Indexes[s.Shard], sum.Changed = s.Index, append(sum.Changed, s.Changed...)
		})
		if err == nil && !ok {
			err = errCopyBehind
		}
		return sum, err
	})
}
