package fsm

import (
	"context"
	"sync"
	"time"

	"headcount/internal/wait"
)

const (
	// pacerWork is for how long a goroutine works between two pauses.
	pacerWork = 500 * time.Microsecond
	// pacerWorkMax is the most that counts as work. More is waiting, for the disk or a processor.
	pacerWorkMax = 10 * pacerWork
	// pacerQuiet is how long after the last entry a machine counts as idle. It is far above the gaps between
	// entries under load: work that took all processors in one would make the next one longer.
	pacerQuiet = 250 * time.Millisecond
)

// pacer makes work in the background yield to writes. While entries are applied, it rests for as long as it has worked,
// or a multiple of that. Goroutines that share the work then take turns, so that Apply never waits for more than one.
type pacer struct {
	machine *Machine
	turn    *sync.Mutex // of those goroutines; held until the work is done, or the machine idle
	hasTurn bool
	rest    time.Duration // that multiple
	rested  time.Time     // when the last pause ended
}

// newPacer returns the pacer of one goroutine, which must call stop if it shares the turn.
func newPacer(m *Machine, turn *sync.Mutex) *pacer {
	return &pacer{machine: m, turn: turn, rest: 1, rested: time.Now()}
}

func (p *pacer) yield(ctx context.Context) {
	now := time.Now()
	worked := now.Sub(p.rested)
	if worked < pacerWork {
		return
	}
	if now.Sub(time.Unix(0, p.machine.changedAt.Load())).Abs() >= pacerQuiet { // the clock may have been set back
		p.stop()
	} else {
		if !p.hasTurn {
			p.turn.Lock()
			p.hasTurn = true
		}
		wait.Pause(ctx, p.rest*min(worked, pacerWorkMax))
	}
	p.rested = time.Now()
}

// stop leaves the turn to another goroutine.
func (p *pacer) stop() {
	if p.hasTurn {
		p.hasTurn = false
		p.turn.Unlock()
	}
}
