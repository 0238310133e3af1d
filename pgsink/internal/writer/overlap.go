package writer

import (
	"context"
	"errors"
	"sync"
	"time"

	"headcount/internal/wait"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
)

// A connection keeps one of PostgreSQL's processors busy, and waits for one page at a time.
// So a large batch is cut into slices that are written at once, but committed in order:
//
//	slice 1   cursor a -> b, all rows ........ COMMIT
//	slice 2   early rows ............................ cursor b -> c, late rows, COMMIT
//	slice 3   early rows ............................................................ cursor c -> d, late rows, COMMIT
//
// Early rows are those of users who are in no slice before. They neither wait for the locks of those slices nor
// depend on their outcome. Whatever is committed is thus the same as if the slices were written one after the other,
// and each moves the cursor by compare-and-set like any flush.
//
// Slices by key would need no late rows, but the cursor could not say what PostgreSQL has between their commits.

// connections returns the writer's share of the node's.
func (w *Writer) connections() int {
	if !w.overlaps.Allows() {
		return 1
	}
	return max(w.node.Connections/max(int(w.node.behind.Load()), 1), 1)
}

// SetBehind says whether the writer wants a share of the connections.
func (w *Writer) SetBehind(behind bool) {
	switch was := w.behind.Swap(behind); {
	case behind && !was:
		w.node.behind.Add(1)
	case was && !behind:
		w.node.behind.Add(-1)
	}
}

// overlap writes the flushes of the slices at once, and returns how many are known to be committed. The error is that of
// the first. The caller writes the others one after the other, which also finds refused rows, and is fenced if a COMMIT
// took effect without an answer.
func (w *Writer) overlap(ctx context.Context, all []batch.Slice, flushes []*Flush) (done int, _ error) {
	ahead, stop := context.WithCancelCause(ctx)
	var writing sync.WaitGroup
	defer wait.For(&writing)
	defer stop(nil)
	since, last := w.Cursor.Position(), flushes[len(flushes)-1].To
	isOurs := func(found Position) bool { return since.At <= found.At && found.At < last.At }
	turns, outcomes := make([]chan struct{}, len(all)), make([]chan error, len(all))
	for i := 1; i < len(all); i++ {
		turns[i], outcomes[i] = make(chan struct{}), make(chan error, 1)
		late := *flushes[i]
		late.Effect = all[i].Late
		writing.Go(func() {
			err := w.transact(ahead, func(t *transaction) error {
				if err := t.writeAhead(ahead, isOurs, all[i].Early, turns[i]); err != nil {
					return err
				}
				return t.commit(ahead, late, t.addRows)
			})
			if err != nil {
				stop(err) // the others may hold the lock that the first one waits for
			}
			outcomes[i] <- err
		})
	}
	if err := w.write(ctx, *flushes[0]); err != nil {
		w.keepSerial(ctx, err)
		return 0, err
	}
	for done = 1; done < len(all); done++ {
		close(turns[done])
		if <-outcomes[done] != nil {
			w.keepSerial(ctx, context.Cause(ahead))
			return done, nil
		}
	}
	w.overlaps.Succeeded()
	w.node.Took(Overlapped)
	return done, nil
}

// keepSerial takes one connection for a while, unless the reason has nothing to do with overlapping.
func (w *Writer) keepSerial(ctx context.Context, reason error) {
	if ctx.Err() != nil || errors.Is(reason, ErrFenced) {
		return
	}
	w.overlaps.Failed()
	if said, ok := database.Refusal(reason); ok { // a trigger's message may have the ID
		reason = errors.New("PostgreSQL refuses a row with SQLSTATE " + said.Code)
	}
	w.shard.Logger.Info("flushes cannot overlap; the copy uses one connection for a while", "reason", reason)
}

// errNoTurn ends a deadlock that PostgreSQL cannot see, because one of the two waits in this process. Flushes
// that are slow but go on are no such thing.
var errNoTurn = errors.New("an earlier flush makes no progress: it may be waiting for a row that a trigger of a later one has locked")

// writeAhead writes early rows, and waits for its turn. They are right only on top of everything before the first slice.
func (t *transaction) writeAhead(ctx context.Context, isOurs func(Position) bool, early batch.Effect, turn <-chan struct{}) error {
	began := time.Now()
	if err := t.send(ctx); err != nil {
		return err
	}
	if err := t.w.Cursor.require(ctx, t.conn, isOurs); err != nil {
		return err
	}
	if err := t.addRows(ctx, early); err != nil {
		return err
	}
	if err := t.send(ctx); err != nil {
		return err
	}
	const looks = 10
	pause := max(t.w.node.LockTimeout, time.Since(began)) / 2 / looks
	for seen, still := t.w.trips.Load(), 0; still < looks; still++ {
		select {
		case <-turn:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
		if trips := t.w.trips.Load(); trips != seen {
			seen, still = trips, 0
		}
	}
	return errNoTurn
}
