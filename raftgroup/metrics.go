package raftgroup

import (
	"fmt"
	"io"
	"time"

	"headcount/internal/metric"
)

// WriteMetrics writes the group's samples in Prometheus' text format, with a prefix to their names.
func (g *Group) WriteMetrics(w io.Writer, prefix, labels string) {
	g.store.Syncs().Write(w, prefix+"log_sync_duration_seconds", labels)
	g.applies.Write(w, prefix+"apply_duration_seconds", labels)
	g.commits.Write(w, prefix+"commit_duration_seconds", labels)
	fmt.Fprintf(w, "%sleader_changes_total{%s} %d\n", prefix, labels, g.leadership.elected.Load())
}

// Commits returns a tally of how long the calls of [Group.Apply] have taken so far.
func (g *Group) Commits() metric.Tally { return g.commits.Tally() }

// WritingFor returns for how long an append to the log has been waiting for the disk, 0 if none is.
func (g *Group) WritingFor() time.Duration { return g.store.WritingFor() }
