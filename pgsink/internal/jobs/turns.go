package jobs

import (
	"context"
	"errors"
	"slices"

	"headcount/internal/pglayout"
	"headcount/pgsink/internal/writer"
)

// turns is all that the goroutines of the sweeps and of the scheduler share. They take turns at the writer.
type turns struct {
	writer     *writer.Writer
	progressed func(entry uint64)
	overtakes  bool
	lock       chan struct{} // serves in the order of asking; a [sync.Mutex] would give a sweep two turns for each of the others

	erased *writer.Erasures // only for whoever has the turn
}

func newTurns(w *writer.Writer, progressed func(uint64), overtakes bool) *turns {
	return &turns{writer: w, progressed: progressed, overtakes: overtakes, lock: make(chan struct{}, 1), erased: w.NewErasures()}
}

// take calls do in its turn, and again if that has learned of an erasure.
func (t *turns) take(do func() error) error {
	t.lock <- struct{}{}
	defer func() { <-t.lock }()
	for {
		if err := do(); !errors.Is(err, writer.ErrErased) {
			return err
		}
	}
}

// writeJob does a flush with which a job becomes j. It is the caller's turn.
func (t *turns) writeJob(ctx context.Context, j pglayout.Job, f writer.Flush) error {
	next := t.writer.Cursor.Position().Aside
	next.Jobs = slices.Clone(next.Jobs)
	stored := &next.Jobs[slices.IndexFunc(next.Jobs, func(other pglayout.Job) bool { return other.Entry == j.Entry })]
	progresses := j.Steps > stored.Steps || j.Through > stored.Through || f.Effect.Len() > 0
	*stored = j
	for i := range f.Steps {
		f.Steps[i].Held = t.overtakes
	}
	if t.overtakes {
		f.Unless = t.erased
	}
	f.To = writer.With(next.Until(next.Through))
	err := t.writer.Write(ctx, f)
	if err == nil && progresses {
		t.progressed(j.Entry)
	}
	return err
}
