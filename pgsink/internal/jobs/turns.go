package jobs

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/semaphore"

	"headcount/pg/pglayout"
	"headcount/pgsink/internal/writer"
)

// turns is all that the goroutines of the workers and of the scheduler share. They take turns at the writer.
type turns struct {
	writer     *writer.Writer
	progressed func(entry uint64)
	overtakes  bool
	lock       *semaphore.Weighted // serves in the order of asking; a [sync.Mutex] would give a worker two turns for each of the others

	erased *writer.Erasures // only for whoever has the turn
}

func newTurns(w *writer.Writer, progressed func(uint64), overtakes bool) *turns {
	return &turns{writer: w, progressed: progressed, overtakes: overtakes, lock: semaphore.NewWeighted(1), erased: w.NewErasures()}
}

// take calls do in its turn, and again if do has learned of an erasure.
func (t *turns) take(do func() error) error {
	if err := t.lock.Acquire(context.Background(), 1); err != nil {
		return err
	}
	defer t.lock.Release(1)
	for {
		if err := do(); !errors.Is(err, writer.ErrErased) {
			return err
		}
	}
}

// stored returns the job of an entry as the database has it.
func (t *turns) stored(entry uint64) pglayout.Job {
	jobs := t.writer.Cursor.Position().Aside.Jobs
	return jobs[indexOf(jobs, entry)]
}

func indexOf(jobs []pglayout.Job, entry uint64) int {
	return slices.IndexFunc(jobs, func(j pglayout.Job) bool { return j.Entry == entry })
}

// writeJob does flushes with which a job becomes j, and returns how many flushes are committed. A job that is catching up has
// come as far as the Entry of each. The caller must hold the turn.
func (t *turns) writeJob(ctx context.Context, j pglayout.Job, flushes ...*writer.Flush) (done int, _ error) {
	stored := t.stored(j.Entry)
	progresses := j.Steps > stored.Steps || j.Through > stored.Through || flushes[0].Effect.Len() > 0
	for _, f := range flushes {
		reached := j
		reached.Through = min(j.Through, f.Entry)
		next := t.writer.Cursor.Position().Aside
		next.Jobs = slices.Clone(next.Jobs)
		next.Jobs[indexOf(next.Jobs, j.Entry)] = reached
		f.To = writer.With(next.Until(next.Through))
		for i := range f.Steps {
			f.Steps[i].Held = t.overtakes
		}
		if t.overtakes {
			f.Unless = t.erased
		}
	}
	done, err := t.writer.WriteAll(ctx, flushes)
	if done > 0 && progresses {
		t.progressed(j.Entry)
	}
	return done, err
}
