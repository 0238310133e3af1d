package health

import (
	"slices"
	"time"
	"weak"

	"headcount/internal/metric"
	"headcount/node/internal/shards"
	"headcount/raftgroup"
)

// windowSamples makes rates and latencies those of the last ten seconds.
const windowSamples = 1 + int(10*time.Second/vitalsEvery)

// shardWrites is what a node has counted of one shard's writes: since it started in a [writeSample], and lately in the
// result of [writeWindow.shards].
type shardWrites struct {
	records int64        // that it has sent to the leader
	commits metric.Tally // that it has made as the leader
	queued  float64      // the fraction of its queue that is taken; over a window, on average

	// group has counted the commits: a replica that is opened again starts from zero. A sample must not keep a
	// replica in memory that has moved away.
	group weak.Pointer[raftgroup.Group]
}

type writeSample struct {
	at     time.Time
	shards []shardWrites // never fewer than in an earlier sample
}

func sampleWrites(c *shards.Core, now time.Time) writeSample {
	sample := writeSample{at: now}
	for _, s := range c.Shards {
		w := shardWrites{records: s.Writes.Sizes.Sum(), queued: float64(s.Writes.QueuedBytes()) / float64(s.Writes.BytesMax)}
		if r := s.Whole(); r != nil {
			w.group, w.commits = weak.Make(r.Group), r.Group.Commits()
		}
		sample.shards = append(sample.shards, w)
	}
	return sample
}

// writeWindow is the latest samples, the oldest first.
type writeWindow []writeSample

func (w *writeWindow) add(s writeSample) {
	*w = append(slices.Delete(*w, 0, max(len(*w)+1-windowSamples, 0)), s)
}

func (w writeWindow) length() time.Duration { return w[len(w)-1].at.Sub(w[0].at) }

// shards returns what has happened to each shard from the first sample to the last.
func (w writeWindow) shards() []shardWrites {
	sums := make([]shardWrites, len(w[len(w)-1].shards))
	for i, sample := range w[1:] {
		for number, now := range sample.shards {
			var before shardWrites
			if earlier := w[i].shards; number < len(earlier) {
				before = earlier[number]
			}
			if before.group != now.group {
				before.commits = metric.Tally{}
			}
			sum := &sums[number]
			sum.records += now.records - before.records
			sum.commits = sum.commits.Plus(now.commits.Minus(before.commits))
			sum.queued += now.queued / float64(len(w)-1)
		}
	}
	return sums
}
