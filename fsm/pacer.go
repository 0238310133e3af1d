package fsm

import (
	"context"
	"time"

	"headcount/internal/wait"
)

const (
	// pacerWork is for how long a scan works between two pauses.
	pacerWork = 500 * time.Microsecond
	// pacerQuiet is how long after the last entry a machine counts as idle.
	pacerQuiet = 20 * time.Millisecond
)

// pacer makes a scan yield to writes. While entries are applied, the scan rests for as long as it has worked.
type pacer struct {
	machine *Machine
	changes uint64
	changed time.Time // when changes was last seen to grow
	rested  time.Time // when the last pause ended
}

func (p *pacer) yield(ctx context.Context) {
	now := time.Now()
	worked := now.Sub(p.rested)
	if worked < pacerWork {
		return
	}
	if changes := p.machine.Changes(); changes != p.changes {
		p.changes, p.changed = changes, now
	}
	if now.Sub(p.changed) < pacerQuiet {
		wait.Pause(ctx, worked)
	}
	p.rested = time.Now()
}
