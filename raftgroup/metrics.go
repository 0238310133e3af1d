package raftgroup

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"headcount/internal/metric"
)

// Collect sends the metrics of a shard's group.
func (g *Group) Collect(ch chan<- prometheus.Metric, shard string) {
	g.store.Syncs().Send(ch, metric.ShardLogSyncDurationSeconds, shard)
	g.applies.Send(ch, metric.ShardApplyDurationSeconds, shard)
	g.commits.Send(ch, metric.ShardCommitDurationSeconds, shard)
	metric.ShardLeaderChanges.Send(ch, float64(g.leadership.elected.Load()), shard)
}

// Commits returns a tally of how long the calls of [Group.Apply] have taken so far.
func (g *Group) Commits() metric.Tally { return g.commits.Tally() }

// WritingFor returns for how long an append to the log has been waiting for the disk, 0 if none is.
func (g *Group) WritingFor() time.Duration { return g.store.WritingFor() }
