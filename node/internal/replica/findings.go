package replica

import (
	"fmt"
	"time"

	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/finding"
)

// refusals records the writes that a leader has refused, by the limit that was reached.
type refusals struct{ segments, outbox finding.Refusals }

// Findings returns what is wrong with the replica, and with the shard if the replica leads it.
func (r *Replica) Findings() (found []finding.Finding) {
	shard := int(r.Shard)
	if from := r.purges.owedFrom.Load(); from != nil && time.Since(*from) >= min(2*r.purgeSchedule().part(5), purgeWorkMax) {
		found = append(found, finding.New(finding.PurgeOverdue, "a purge of the node's files has been due since %s, so erased users may stay in its files for longer than cluster.purge_within",
			from.UTC().Format(time.RFC3339)).On(r.Self).In(shard))
	}
	if err := r.unprepared.Load(); err != nil && *err != nil && r.Document.Stored().IsPreparing(shard) {
		f := finding.New(finding.SplitBlocked, "the node cannot prepare the split of its replica, and the shard may neither split nor move meanwhile: %v", *err)
		found = append(found, f.On(r.Self).In(shard).Advise("make sure that the node's data directory is writable and has room, or stop the node, so that the other nodes split the shard without it"))
	}
	if r.disputed.Load() {
		found = append(found, finding.New(finding.ReplicasDiffer, "replicas differ and no majority agrees, so the shard takes no writes").In(shard))
	}
	if r.SettledTerm() == 0 {
		return found
	}
	if s := r.Machine.Stats(); s.Settings.SegmentsMax > 0 && uint64(s.Segments) >= s.Settings.SegmentsMax {
		found = append(found, r.segmentsFull(s).In(shard).At(r.refused.segments.Latest(r.Clock.Now())))
	}
	if before := r.Machine.Stats(); r.Machine.OutboxIsFull() {
		f := finding.New(finding.OutboxFull, "writes are refused, because the outbox is full")
		if s := r.Machine.Stats(); uint64(max(before.OutboxBytes, s.OutboxBytes)) < s.Settings.OutboxBytesMax {
			f.Message = "writes are refused, because the disk of node " + r.Self + " is full, or too slow to store the outbox"
			f.Advice = "make room on that disk, and make sure that the copy to PostgreSQL keeps up"
		}
		found = append(found, f.In(shard).At(r.refused.outbox.Latest(r.Clock.Now())))
	}
	return found
}

// segmentsFull also names the segments that no list shows: those with only expired members, which count until the tick.
func (r *Replica) segmentsFull(s fsm.Stats) finding.Finding {
	f := finding.New(finding.SegmentsFull, "writes to new segments are refused, because the shard has %d segments, and cluster.segments_max is %d", s.Segments, s.Settings.SegmentsMax)
	expired, schedule := s.Segments, r.Schedule()
	r.Machine.Counts(r.Clock.Now(), func(title string, _ int64) {
		if draft.UploadOf(title) == 0 { // such drafts take no place
			expired--
		}
	})
	if expired <= 0 || schedule == nil {
		return f
	}
	tick := schedule.Next(time.Unix(r.Clock.Now(), 0)).UTC().Format(time.RFC3339)
	f.Message += fmt.Sprintf("; %d of them have only expired members, are not listed, and stop counting towards the limit at the next tick, at %s", expired, tick)
	return f.Advise("wait for that tick, or run headcount set cluster.segments_max with a higher number, which takes effect at once")
}
