// Package pace slows background work down in proportion to the rate of writes. A goroutine gets a [Pacer] and calls [Pacer.Yield]
// often. Scans, member lists, the sweep, snapshots, backups and the preparation of a split all use it.
//
// The measure is the rate of records that the process applies, in all its shards, because they share its processors. Each record
// claims half a millisecond of a processor. That is about five times what it takes, since a write is answered soon only if a
// processor is free whenever it needs one. A goroutine rests for its time of work times the claims on each processor:
//
//	records/s on two processors    50    1,000    4,000    12,000 or more
//	fraction that it works         99%   80%      50%      25%
package pace

import (
	"context"
	"math"
	"runtime"
	"sync"
	"time"

	"headcount/internal/wait"
)

const (
	claim   = time.Millisecond / 2 // of a record
	restMin = 0.001                // less is an idle process
	restMax = 3                    // times the work, so that it ends under any load

	// memory is the time in which the rate forgets two thirds. It is far above the gaps between entries under load: work
	// that took all processors in one would make the next one longer.
	memory = 250 * time.Millisecond

	// slice is for how long a goroutine works before it looks at the rate.
	slice = 500 * time.Microsecond
	// sliceMax is the most that counts as work, or as rest in advance. More is waiting, for the disk or a processor.
	sliceMax = 10 * slice
)

var writes meter

// Wrote counts records that were applied.
func Wrote(records int) { writes.add(records) }

// meter is a rate that decays.
type meter struct {
	sync.Mutex
	perSecond float64
	at        time.Time
}

// add returns the rate with so many more records.
func (m *meter) add(records int) float64 {
	m.Lock()
	defer m.Unlock()
	now := time.Now()
	m.perSecond = m.perSecond*math.Exp(-now.Sub(m.at).Abs().Seconds()/memory.Seconds()) + float64(records)/memory.Seconds()
	m.at = now
	return m.perSecond
}

// Team is a group of goroutines that do one piece of work. If one processor is enough for all of them, they take turns, so that
// the other processors are always free for writes.
type Team struct {
	Size int
	turn sync.Mutex // held until the goroutine's work is done, or there are fewer writes
}

// Pacer paces one goroutine.
type Pacer struct {
	team    *Team
	hasTurn bool
	since   time.Time     // it has worked
	owed    time.Duration // of rest

	// creditMax is how much of the time that pauses have overrun is set against the next ones.
	creditMax time.Duration
}

// New returns a pacer for a goroutine that works alone, on work that no reader is waiting for. This pacer does not make up
// for pauses that last longer than requested: that happens most when processors are scarce, which is when writes need them.
func New() *Pacer { return &Pacer{team: &Team{Size: 1}, since: time.Now()} }

// Join returns a pacer for one of the team's goroutines, which must call [Pacer.Stop] when it is done.
func (t *Team) Join() *Pacer { return &Pacer{team: t, since: time.Now(), creditMax: sliceMax} }

type hurried struct{}

// Hurry returns a context with which [Pacer.Yield] never pauses. Use it for work that writes are waiting for.
func Hurry(ctx context.Context) context.Context { return context.WithValue(ctx, hurried{}, true) }

// Yield pauses if a pause is due, at most until ctx ends. Call it often, and never while holding a lock that writes need.
func (p *Pacer) Yield(ctx context.Context) {
	worked := time.Since(p.since)
	if worked < slice || ctx.Value(hurried{}) != nil {
		return
	}
	rest := min(restMax, writes.add(0)*claim.Seconds()/float64(runtime.GOMAXPROCS(0)))
	if inTurns := (1+rest)/float64(p.team.Size) - 1; inTurns < 0 {
		p.Stop()
	} else if rest = inTurns; !p.hasTurn {
		p.team.turn.Lock()
		p.hasTurn = true
	}
	if p.owed += time.Duration(rest * float64(min(worked, sliceMax))); p.owed >= slice {
		began := time.Now()
		wait.Pause(ctx, p.owed)
		p.owed = max(p.owed-time.Since(began), -p.creditMax)
	} else if rest > restMin {
		runtime.Gosched() // or each goroutine on the way of a write would wait until this one is preempted
	}
	p.since = time.Now()
}

// Stop gives up the goroutine's turn, so that another goroutine of the team can work.
func (p *Pacer) Stop() {
	if p.hasTurn {
		p.hasTurn = false
		p.team.turn.Unlock()
	}
}
