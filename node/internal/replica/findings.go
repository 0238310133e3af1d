package replica

import (
	"time"

	"headcount/internal/finding"
)

// refusals are those of a leader, by the limit that was reached.
type refusals struct{ segments, outbox finding.Refusals }

// Findings returns what is wrong with the replica, and with the shard if it leads that.
func (r *Replica) Findings() (found []finding.Finding) {
	shard := int(r.Shard)
	if from := r.purges.owedFrom.Load(); from != nil && time.Since(*from) >= min(2*r.purgeSchedule().part(5), purgeWorkMax) {
		found = append(found, finding.New(finding.PurgeOverdue, "it has owed a purge since %s, so erased users may stay in its files for longer than cluster.purge_within",
			from.UTC().Format(time.RFC3339)).On(r.Self).In(shard))
	}
	if err := r.unprepared.Load(); err != nil && *err != nil && r.Document.Stored().IsPreparing(shard) {
		f := finding.New(finding.SplitBlocked, "it cannot prepare the split of its replica, and the shard may neither split nor move meanwhile: %v", *err)
		found = append(found, f.On(r.Self).In(shard).Advise("see that its data directory can be written and has room, or stop the node, so that the others split without it"))
	}
	if r.disputed.Load() {
		found = append(found, finding.New(finding.ReplicasDiffer, "replicas differ and no majority agrees, so the shard takes no writes").In(shard))
	}
	if r.SettledTerm() == 0 {
		return found
	}
	if s := r.Machine.Stats(); s.Settings.SegmentsMax > 0 && uint64(s.Segments) >= s.Settings.SegmentsMax {
		f := finding.New(finding.SegmentsFull, "writes to new segments are refused, because there are %d, and cluster.segments_max is %d", s.Segments, s.Settings.SegmentsMax)
		found = append(found, f.In(shard).At(r.refused.segments.Latest(r.Clock.Now())))
	}
	if before := r.Machine.Stats(); r.Machine.OutboxIsFull() {
		f := finding.New(finding.OutboxFull, "writes are refused, because the outbox is full")
		if s := r.Machine.Stats(); uint64(max(before.OutboxBytes, s.OutboxBytes)) < s.Settings.OutboxBytesMax {
			f.Message = "writes are refused, because the disk of node " + r.Self + " is full, or too slow to take the outbox"
			f.Advice = "make room on that disk, and see that the copy to PostgreSQL keeps up"
		}
		found = append(found, f.In(shard).At(r.refused.outbox.Latest(r.Clock.Now())))
	}
	return found
}
