package fsm

import (
	"context"
	"time"

	"headcount/internal/wait"
)

const (
	// pacerWork is for how long a goroutine works between two pauses.
	pacerWork = 500 * time.Microsecond
	// pacerWorkMax is the most that counts as work. More is waiting, for the disk or a processor.
	pacerWorkMax = 10 * pacerWork
	// pacerQuiet is how long after the last entry a machine counts as idle.
	pacerQuiet = 20 * time.Millisecond
)

// pacer makes work in the background yield to writes. While entries are applied, the goroutines that share the work rest
// so that they take half a processor together.
type pacer struct {
	machine *Machine
	rest    time.Duration // as a multiple of the work
	changes uint64
	changed time.Time // when changes was last seen to grow
	rested  time.Time // when the last pause ended
}

// newPacer returns the pacer for one of so many goroutines.
func newPacer(m *Machine, goroutines int) *pacer {
	return &pacer{machine: m, rest: time.Duration(2*goroutines - 1), changes: m.Changes(), rested: time.Now()}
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
		wait.Pause(ctx, p.rest*min(worked, pacerWorkMax))
	}
	p.rested = time.Now()
}
