package health

import (
	"context"
	"time"

	"headcount/internal/finding"
	"headcount/internal/wait"
)

const setAsideCheckEvery = 2 * time.Second

// WatchSetAside looks for data that was set aside and is overdue for deletion, until ctx ends. Only an operator deletes
// such data.
func (mn *Monitor) WatchSetAside(ctx context.Context) {
	wait.Every(ctx, setAsideCheckEvery, func() {
		// The IDs in a replica's files may have used up three fifths of their time when it stops.
		left := time.Duration(mn.Document.Newest().Settings.PurgeWithin()) * time.Second / 5 * 2
		var overdue []finding.Finding
		for _, data := range mn.Dir.SetAside() {
			if time.Since(data.Written) > left {
				f := finding.New(finding.DataSetAside, "%s was set aside, and may keep erased users for longer than cluster.purge_within", data.Path)
				overdue = append(overdue, f.On(mn.Self))
			}
		}
		mn.overdue.Store(&overdue)
	})
}
