package pgsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/pglayout"
	"headcount/internal/pgurl"
)

// aside is how a session goes on while an entry changes large segments. That entry becomes a job, which holds those
// segments. Writes to all others commute with it, so they overtake it:
//
//	log     a  b  [replace S]  c  S+  d  erase  S+  e
//	others  a  b               c      d  erase      e
//	job           sweep ................... then S+ S+ from the outbox, which keeps everything until the cursor has passed
//
// An erasure overtakes too, so the job leaves out what it would have written of that user before. A further change of
// a held segment is another job, which waits for the first. [pglayout.Aside] is the state, and is stored with the cursor.
//
// Each sweep has a goroutine, and all else is done by that of the session. They take turns at writing. The cursor
// may stay where it is meanwhile, so each transaction is also fenced by the time of the one before.
//
// Without [run.takesLargeLists] nothing overtakes: one job has the whole entry, and the cursor is all its state.
type aside struct {
	*run
	overtakes bool
	sweeps    *errgroup.Group
	started   map[uint64]bool // the jobs that have had a sweep, by entry

	latest atomic.Pointer[view] // so that a look does not wait for a transaction

	turns  chan struct{} // a lock, which is held for a transaction and guards the run too
	at     place
	state  pglayout.Aside
	erased map[string]uint64 // by user ID, the last entry that erases it
}

// view is what the last turn has left.
type view struct {
	state   pglayout.Aside
	rowsMax int
}

// Other writes wait at these bounds.
const (
	jobsMax   = 64
	erasedMax = 1_000_000
)

const (
	sweepsMax = 3                      // at once
	turnEvery = 200 * time.Millisecond // while no writes come
)

// errLarge: the next entry changes large segments.
var errLarge = errors.New("an entry needs a sweep")

// setAside works until no job is left, and returns the cursor then.
func (r *run) setAside(ctx context.Context, cursor place) (_ place, err error) {
	a := &aside{run: r, at: cursor, turns: make(chan struct{}, 1), started: make(map[uint64]bool), erased: make(map[string]uint64)}
	a.overtakes = cursor >= 0 && r.takesLargeLists(ctx)
	if a.state, r.written, err = r.readAside(ctx, cursor); err != nil {
		return 0, err
	}
	defer func() { r.written = time.Time{} }()
	defer r.sink.stats.waits(r.stream, "")
	defer a.tellOvertaken(0)
	r.setBehind(false)
	a.overtakes = a.overtakes || len(a.state.Jobs) > 0
	a.publish()
	a.sweeps, ctx = errgroup.WithContext(ctx)
	a.sweeps.Go(func() error { return a.takeTurns(ctx) })
	err = a.sweeps.Wait()
	return a.at, err
}

// resume learns what the jobs need to know of the log, or makes the one job that nothing overtakes.
func (a *aside) resume(ctx context.Context) error {
	if !a.overtakes {
		b, err := a.take(ctx, a.at.Index(), math.MaxUint64, 1)
		if len(b.entries) == 0 {
			return cmp.Or(err, errFenced)
		}
		a.state = pglayout.Aside{Through: b.index(), Jobs: []pglayout.Job{{Entry: b.index(), Steps: a.at.Steps(b.index())}}}
		a.publish()
		a.start(ctx, a.state.Jobs[0], b)
		return nil
	}
	if len(a.state.Jobs) == 0 {
		return nil
	}
	if reach, err := a.outbox.Reach(ctx); err != nil || reach < a.state.Through { // or this node may lack entries
		return fmt.Errorf("%w: %w", errOutbox, cmp.Or(err, errFenced))
	}
	for after := a.at.Index(); ; {
		b, err := a.take(ctx, after, a.state.Through, a.rowsMax)
		if len(b.entries) == 0 {
			return err
		}
		a.noteErasures(b)
		after = b.index()
	}
}

// take returns the first of the entries between two indexes, or none if the outbox has none.
func (a *aside) take(ctx context.Context, after, through uint64, rowsMax int) (batch, error) {
	b, err := a.next(ctx, after, rowsMax, time.Millisecond)
	if err == errIdle {
		err = nil
	}
	return b.until(through), err
}

// lock gives the turns in the order of asking. A [sync.Mutex] would give a sweep two for each of the others.
func (a *aside) lock() { a.turns <- struct{}{} }

func (a *aside) unlock() {
	a.publish()
	<-a.turns
}

func (a *aside) publish() {
	a.latest.Store(&view{a.state, a.rowsMax})
	a.tellOvertaken(a.state.Through)
}

// tellOvertaken tells the outbox how far the other writes are, which no acknowledgement shows while there are jobs.
func (a *aside) tellOvertaken(index uint64) {
	if outbox, ok := a.outbox.(interface{ Overtaken(index uint64) }); ok {
		outbox.Overtaken(index)
	}
}

func (a *aside) look() (state pglayout.Aside, rowsMax int) {
	v := a.latest.Load()
	return v.state, v.rowsMax
}

func (a *aside) takeTurns(ctx context.Context) error {
	if err := a.resume(ctx); err != nil {
		return err
	}
	for checked := time.Now(); ; {
		if !a.overtakes {
			sleep(ctx, turnEvery/10)
		} else if err := a.turn(ctx); err != nil {
			return err
		}
		if state, _ := a.look(); len(state.Jobs) == 0 || ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Since(checked) > idlePeek { // a sweep may only read for minutes
			tx, err := a.beginReading(ctx)
			if err != nil {
				return err
			}
			pgurl.End(tx.Rollback)
			checked = time.Now()
		}
	}
}

// turn moves each job on that has no sweep at work, and then the other writes.
func (a *aside) turn(ctx context.Context) error {
	state, rowsMax := a.look()
	idle, sweeps := turnEvery, 0
	for _, j := range state.Jobs {
		if a.started[j.Entry] && j.Through == 0 {
			sweeps++
		}
	}
	for _, j := range state.Jobs {
		waits := slices.ContainsFunc(j.Titles, func(title string) bool { return state.Owner(j.Entry-1, title) != 0 })
		if j.Through > 0 {
			if err := a.catchUp(ctx, j, state.Through, rowsMax); err != nil {
				return err
			}
			idle = time.Millisecond
		} else if !a.started[j.Entry] && !waits && sweeps < sweepsMax {
			b, err := a.take(ctx, j.Entry-1, j.Entry, 1)
			if len(b.entries) == 0 {
				return cmp.Or(err, errTrimmed)
			}
			a.start(ctx, j, a.share(b, state, j.Entry))
			sweeps++
		}
	}
	if len(state.Jobs) >= jobsMax || len(a.erased) >= erasedMax {
		a.lock()
		maps.DeleteFunc(a.erased, func(_ string, entry uint64) bool { return entry <= a.at.Index() })
		a.unlock()
		sleep(ctx, idle)
		return ctx.Err()
	}
	b, err := a.next(ctx, state.Through, max(rowsMax/4, 1), idle) // less than a job catches up with
	if err == errIdle {
		return nil
	} else if err != nil {
		return err
	}
	return a.overtake(ctx, b)
}

// overtake writes what belongs to no job of the first entries of a batch. If the very first needs a job, it makes that.
func (a *aside) overtake(ctx context.Context, b batch) (err error) {
	a.lock()
	defer a.unlock()
	next, f := a.state, flush{}
	free, held := b, next.Held()
	for i, rest := 0, b; i < len(free.entries); i++ {
		var one batch
		if one, rest = rest.cut(1); slices.ContainsFunc(one.changedSegments(), func(title string) bool { return slices.Contains(held, title) }) {
			free, _ = b.cut(i)
		}
	}
	if free = a.share(free, next, 0); free.changesSegments() {
		if free, err = a.expand(ctx, a.at, free); err != nil {
			return err
		}
	}
	if len(free.entries) == 0 {
		b, _ = b.cut(1)
		next.Jobs = append(slices.Clip(next.Jobs), pglayout.Job{Entry: b.index(), Titles: b.changedSegments()})
		if free = a.share(b, next, 0); a.watches.Revision != 0 {
			f.events.sql = feed.SQLHold
		}
	}
	next.Through, f.entry, f.work = free.index(), free.index(), a.withChunks(ctx, fold(free.records))
	a.noteErasures(free)
	return a.commit(ctx, next, f, free.steps(), free.rows())
}

func (a *aside) noteErasures(b batch) {
	for e, records := range b.all() {
		for _, r := range records {
			if r.Op == fsm.OpErase {
				a.erased[string(r.ID)] = e.index
			}
		}
	}
}

// catchUp writes the next of a job's later writes.
func (a *aside) catchUp(ctx context.Context, j pglayout.Job, through uint64, rowsMax int) error {
	b, err := a.take(ctx, j.Through, through, rowsMax)
	if err != nil {
		return err
	}
	a.lock()
	defer a.unlock()
	b = a.share(b, a.state, j.Entry).only(a.watches, func(entry uint64, later []fsm.Record) bool { return a.erased[text(later[0].ID)] <= entry })
	if j.Through = through; len(b.entries) > 0 { // after a restore, there may be no entry at that index
		j.Through = b.index()
	}
	return a.commitJob(ctx, j, flush{entry: j.Through, work: a.withChunks(ctx, fold(b.records))}, b.steps())
}

// share returns the records that belong to the job of an entry, or to none if that is 0.
func (a *aside) share(b batch, state pglayout.Aside, job uint64) batch {
	return b.only(a.watches, func(entry uint64, later []fsm.Record) bool {
		r := later[0]
		if state.Owner(entry, text(r.Segment)) != job {
			return false
		}
		erases := func(e fsm.Record) bool { return e.Op == fsm.OpErase && text(e.ID) == text(r.ID) }
		return job == 0 || a.erased[text(r.ID)] != entry || !slices.ContainsFunc(later, erases)
	})
}

// commitJob does a flush with which a job becomes j. The caller holds the lock.
func (a *aside) commitJob(ctx context.Context, j pglayout.Job, f flush, steps []feed.Step) error {
	next := pglayout.Aside{Through: a.state.Through, Jobs: slices.Clone(a.state.Jobs)}
	next.Jobs[slices.IndexFunc(next.Jobs, func(other pglayout.Job) bool { return other.Entry == j.Entry })] = j
	for i := range steps {
		steps[i].Held = a.overtakes
	}
	return a.commit(ctx, next.Until(next.Through), f, steps, 0)
}

// commit does a flush with which the state becomes next, and so many rows of the outbox are passed. The caller holds the lock.
func (a *aside) commit(ctx context.Context, next pglayout.Aside, f flush, steps []feed.Step, rows int) error {
	begun := time.Now()
	if a.sink.feed.Lacks(a.watches) { // see [run.flush]
		return errFenced
	}
	events, err := a.events(ctx, a.at, steps)
	if err != nil {
		return err
	}
	if f.from, f.to, f.since, f.written = a.at, next.Cursor(), a.written, &a.written; len(steps) > 0 {
		f.events = events[0]
	}
	if a.overtakes {
		f.aside = a.storing(next)
	}
	refused, err := a.write(ctx, f)
	if err == nil {
		a.at, a.state = f.to, next
		a.flushed(a.at.Index(), rows, refused, begun)
	}
	return err
}
