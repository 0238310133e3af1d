package jobs

import (
	"context"
	"slices"

	"headcount/fsm"
	"headcount/internal/pglayout"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/writer"
)

// turns is all that the goroutines of the sweeps and of the scheduler share. They take turns at the writer.
type turns struct {
	writer     *writer.Writer
	progressed func(entry uint64)
	overtakes  bool
	lock       chan struct{} // serves in the order of asking; a [sync.Mutex] would give a sweep two turns for each of the others

	// erased has the last entry that erases a user. The scheduler changes it in its turn, and sweeps read it in theirs.
	erased map[string]uint64
}

func newTurns(w *writer.Writer, progressed func(uint64), overtakes bool) *turns {
	return &turns{writer: w, progressed: progressed, overtakes: overtakes, lock: make(chan struct{}, 1), erased: make(map[string]uint64)}
}

func (t *turns) take(do func() error) error {
	t.lock <- struct{}{}
	defer func() { <-t.lock }()
	return do()
}

func (t *turns) noteErasures(b batch.Batch) {
	for e, records := range b.All() {
		for _, r := range records {
			if r.Op == fsm.OpErase {
				t.erased[string(r.ID)] = e.Index
			}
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
	f.To = writer.With(next.Until(next.Through))
	err := t.writer.Write(ctx, f)
	if err == nil && progresses {
		t.progressed(j.Entry)
	}
	return err
}
