package health

import (
	"context"
	"os"
	"slices"
	"time"

	"headcount/internal/finding"
	"headcount/internal/wait"
	"headcount/node/internal/datadir"
)

const setAsideCheckEvery = time.Second

// PurgeSetAside deletes the data that was set aside before it can keep an erased user for longer than cluster.purge_within,
// until ctx ends. Only an operator gives up the last copy of acknowledged writes, by dismissing the finding about them.
func (mn *Monitor) PurgeSetAside(ctx context.Context) {
	seen := map[string]time.Time{} // by path. It counts if the files' times are from a clock that was ahead
	wait.Every(ctx, setAsideCheckEvery, func() {
		s := mn.Document.Newest()
		if s.Birth == nil || !mn.Clock.IsCertain() { // the deadline is not known, or this machine's clock may be wrong
			return
		}
		// The IDs in a replica's files may have used up three fifths of their time when it stops.
		left := time.Duration(s.Settings.PurgeWithin())*time.Second/5*2 - setAsideCheckEvery
		undecided := slices.ContainsFunc(s.Findings, func(r finding.Record) bool { return r.Code == finding.WritesLost && !r.Dismissed })
		var overdue []finding.Finding
		before := seen
		seen = map[string]time.Time{}
		for _, data := range mn.Dir.SetAside() {
			first, known := before[data.Path]
			if !known {
				first = time.Now()
			}
			seen[data.Path] = first
			if max(time.Since(data.Since), time.Since(first)) > left {
				overdue = append(overdue, mn.purge(data, undecided)...)
			}
		}
		mn.overdue.Store(&overdue)
	})
}

// purge deletes data that is due, or says why it stays.
func (mn *Monitor) purge(data datadir.SetAside, undecided bool) []finding.Finding {
	const stays = "%s may keep erased users for longer than cluster.purge_within, because %v"
	if data.HasLostWrites && undecided {
		f := finding.New(finding.PurgeOverdue, stays, data.Path, "it has acknowledged writes that the cluster has lost")
		return []finding.Finding{f.On(mn.Self).Advise("recover those writes or give them up, and then run headcount dismiss writes-lost")}
	}
	if err := os.RemoveAll(data.Path); err != nil {
		return []finding.Finding{finding.New(finding.PurgeOverdue, stays, data.Path, err).On(mn.Self).Advise("delete it")}
	}
	mn.Logger.Info("data that was set aside is deleted, as cluster.purge_within demands", "path", data.Path)
	return nil
}
