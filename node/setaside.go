package node

import (
	"context"
	"time"

	"headcount/internal/finding"
	"headcount/internal/wait"
)

const setAsideCheckEvery = 2 * time.Second

// watchSetAside finds the data that was set aside and is overdue, until ctx ends. It is an operator's to delete.
func (n *Node) watchSetAside(ctx context.Context) {
	wait.Every(ctx, setAsideCheckEvery, func() {
		// The IDs in a replica's files may have used up three fifths of their time when it stops.
		left := time.Duration(n.Settings().PurgeWithin()) * time.Second / 5 * 2
		var overdue []finding.Finding
		for _, data := range n.dir.SetAside() {
			if time.Since(data.Written) > left {
				f := finding.New(finding.DataSetAside, "%s was set aside, and may keep erased users for longer than cluster.purge_within", data.Path)
				overdue = append(overdue, f.On(n.options.Self.ID))
			}
		}
		n.overdue.Store(&overdue)
	})
}
