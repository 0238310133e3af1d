package replica

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"headcount/fsm"
	"headcount/internal/wait"
)

// A user ID leaves all files within cluster.purge_within after PostgreSQL has the last write that names it. That goes
// for every ID, because a shard does not know all erasures that concern its files: a user who is erased in a child was
// written to its parent. The time is divided like this:
//
//	0    the write is applied; PostgreSQL has it no sooner
//	1/3  the leader trims it from the window, or as soon as PostgreSQL has it, so later snapshots and backups lack it
//	1/2  to 3/5, by chance: each replica begins a purge of its log and its snapshots
//	1    the deadline
const (
	purgeCheckEvery = 250 * time.Millisecond
	purgeGraceMax   = 15 * time.Minute // for followers to fetch the log before it is cut
	purgeApartMax   = 15 * time.Minute // an old backlog makes a purge due again at once
	purgeRetry      = 5 * time.Second
	purgeWorkMax    = time.Hour // a purge that takes longer is reported, also if the deadline is far
)

// purgeSchedule is cluster.purge_within, in seconds.
type purgeSchedule int64

func (r *Replica) purgeSchedule() purgeSchedule {
	return purgeSchedule(r.Document.Newest().Settings.PurgeWithin())
}

func (p purgeSchedule) windowSeconds() int64 { return int64(p) / 3 }
func (p purgeSchedule) grace() time.Duration { return min(p.part(20), purgeGraceMax) }
func (p purgeSchedule) apart() time.Duration { return min(p.part(6), purgeApartMax) }
func (p purgeSchedule) part(n int64) time.Duration {
	return time.Duration(p) * time.Second / time.Duration(n)
}

// CopyMax returns for how long a copy of the state that is made now may be kept, so that erased users are still purged by
// the deadline. It allows for user IDs in the state that are already up to a third of the deadline old.
func (r *Replica) CopyMax() time.Duration { return 3 * r.purgeSchedule().part(5) }

// purges is how far back the IDs in a replica's files go.
type purges struct {
	// since is [fsm.Horizon.Since] of the oldest of the files. It is not stored: a replica that starts takes them to be as
	// old as the cluster, which also covers a purge that was interrupted.
	since    atomic.Int64
	restored atomic.Int64 // like since, for the snapshots that have arrived since the last purge began; 0: none
	owedFrom atomic.Pointer[time.Time]

	// For the goroutine that purges.
	last  fsm.Horizon // when the last purge began
	began time.Time   // and at what time
	delay float64     // from 0 to 1, so that a shard's replicas do not all take their snapshots at once
}

// restore notes a snapshot that was written elsewhere, or before the start.
func (p *purges) restore(h fsm.Horizon) {
	if other := p.restored.Load(); other == 0 || h.Since() < other {
		p.restored.Store(h.Since())
	}
}

// look says whether a purge is owed, because the files are too old and may have changed since the last, and whether
// one would help. It does not while the window itself is too old and has not been trimmed.
func (p *purges) look(schedule purgeSchedule, h fsm.Horizon, now int64) (owed, helps bool) {
	since := p.since.Load()
	if restored := p.restored.Load(); restored > 0 {
		since = min(since, restored)
	}
	stale := h.Window > 0 && now-h.Window >= int64(schedule)/2
	old := float64(now-since) >= float64(schedule)*(0.5+p.delay/10)
	due := old && h.Index != p.last.Index
	return due || stale, due && (!stale || h.Dropped != p.last.Dropped || p.last.Index == 0)
}

// done notes a purge that began at a horizon.
func (p *purges) done(h fsm.Horizon, delay float64) {
	p.since.Store(h.Since())
	p.owedFrom.Store(nil)
	p.last, p.delay = h, delay
}

// keepPurged purges the replica's files when that is due, until it stops.
func (r *Replica) keepPurged() {
	p := &r.purges
	p.delay = rand.Float64()
	wait.Every(r.ctx, purgeCheckEvery, func() {
		schedule := r.purgeSchedule()
		owed, helps := p.look(schedule, r.Machine.Horizon(), r.Clock.Now())
		if !owed {
			p.owedFrom.Store(nil)
			return
		}
		p.owedFrom.CompareAndSwap(nil, new(time.Now()))
		if _, certain := r.Clock.Certain(); helps && certain && r.Serves() && time.Since(p.began) >= schedule.apart() {
			r.purge(schedule)
		}
	})
}

func (r *Replica) purge(schedule purgeSchedule) {
	p, began := &r.purges, time.Now()
	if restored := p.restored.Swap(0); restored > 0 {
		p.since.Store(min(p.since.Load(), restored))
	}
	// A purge waits by the schedule that it began with, so a shorter one has it begin again.
	var watching sync.WaitGroup
	defer wait.For(&watching)
	ctx, stop := context.WithCancel(r.ctx)
	defer stop()
	watching.Go(func() {
		r.Document.Until(ctx, func() bool { return r.purgeSchedule() < schedule })
		stop()
	})

	h := r.Machine.Horizon()
	r.logger.Debug("a purge begins", "upTo", h.Index)
	if err := r.Group.Purge(ctx, r.Machine.Index, schedule.grace()); err != nil {
		if ctx.Err() == nil {
			r.logger.Error("old user IDs could not be purged from the replica's files yet", "err", err)
		}
		wait.Pause(ctx, purgeRetry)
		return
	}
	p.done(h, rand.Float64())
	p.began = began
	r.logger.Info("files purged of old user IDs", "upTo", h.Index, "took", time.Since(began).Round(time.Millisecond))
}
