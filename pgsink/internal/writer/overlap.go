package writer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
)

// A connection keeps one of PostgreSQL's processors busy, and waits for one page at a time.
// So a large batch is cut into slices that are written at once, but committed in order:
//
//	slice 1   BEGIN, cursor a -> b, all rows ... COMMIT
//	slice 2     BEGIN, early rows ..................... cursor b -> c, late rows, COMMIT
//	slice 3       BEGIN, early rows .................................................... cursor c -> d, late rows, COMMIT
//
// Early rows are the rows that no earlier slice touches. They neither wait for the locks of those slices nor depend on their
// outcome. Whatever is committed is thus the same as if the slices were written one after the other, and each moves the cursor
// by compare-and-set like any flush.
//
// The transactions also begin in order. So no transaction holds a connection that an earlier transaction waits for, a deposed
// leader is fenced before it locks a row, and the cursor's time rises with each commit, also where its index stays.
//
// Slices by key would need no late rows, but the cursor could not say what PostgreSQL has between their commits.

// Connections returns how many of the node's connections the writer may use now; at least 1.
func (w *Writer) Connections() int {
	if !w.overlaps.Allows() {
		return 1
	}
	return max(w.node.Connections/max(int(w.node.behind.Load()), 1), 1)
}

// SetBehind records whether the writer is behind. The writers that are behind divide the node's connections among themselves.
func (w *Writer) SetBehind(behind bool) {
	switch was := w.behind.Swap(behind); {
	case behind && !was:
		w.node.behind.Add(1)
	case was && !behind:
		w.node.behind.Add(-1)
	}
}

// overlapFlushes writes flushes concurrently, and returns how many are known to be committed. Unless there is an error, the
// caller writes the remaining flushes one after the other, which also finds refused rows, and is fenced if a COMMIT took
// effect without an answer.
func (w *Writer) overlapFlushes(ctx context.Context, flushes []*Flush) (done int, _ error) {
	route := Overlapped
	if w.Cursor.Position().At < 0 {
		route = OverlappedInJob
	}
	tasks := make([]task, len(flushes))
	for i, f := range flushes {
		late, early := f.Effect.Partition(w.lateKeys(f))
		tasks[i] = task{flush: *f, late: late, early: func(ctx context.Context, t *transaction) error { return t.addRows(ctx, early) }}
	}
	began := time.Now()
	done, err := w.overlap(ctx, tasks)
	w.resize(time.Since(began), err)
	if err == nil {
		w.overlaps.Succeeded()
		w.node.Took(route)
		return done, nil
	}
	w.keepSerial(ctx, err)
	if _, refused := database.Refusal(err); refused || done > 0 {
		return done, nil
	}
	return 0, fmt.Errorf("flush: %w", err)
}

// task is a flush whose rows are written in two parts.
type task struct {
	flush Flush
	early func(context.Context, *transaction) error // runs beside the tasks before it
	late  batch.Effect                              // is written once those are committed
}

// overlap runs the tasks on the connections that the writer may use. It returns how many are known to be committed, and the
// first failure.
func (w *Writer) overlap(ctx context.Context, tasks []task) (done int, _ error) {
	ahead, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	await := func(event <-chan struct{}) {
		select {
		case <-event:
		case <-ahead.Done():
		}
	}
	var writing sync.WaitGroup
	since, committed := w.Cursor.Position(), make([]chan struct{}, len(tasks))
	for i, task := range tasks {
		if oldest := i - w.Connections(); oldest >= 0 {
			await(committed[oldest])
		}
		if ahead.Err() != nil {
			break
		}
		begun := make(chan struct{})
		committed[i] = make(chan struct{})
		writing.Go(func() {
			var err error
			if i == 0 { // it goes on if a later one fails
				err = w.transact(ctx, func(t *transaction) error { return t.runFirst(ctx, task, begun) })
			} else {
				err = w.transact(ahead, func(t *transaction) error { return t.runAhead(ahead, task, since, begun, committed[i-1]) })
			}
			if err != nil {
				stop(err) // the others may hold the lock that the first one waits for
				return
			}
			done++ // the next task waits for the channel
			close(committed[i])
		})
		await(begun)
	}
	writing.Wait()
	return done, context.Cause(ahead)
}

func (t *transaction) runFirst(ctx context.Context, task task, begun chan<- struct{}) error {
	t.queueFence(task.flush.To)
	if err := t.send(ctx); err != nil {
		return err
	}
	close(begun)
	if err := task.early(ctx, t); err != nil {
		return err
	}
	return t.commitLate(ctx, task)
}

// runAhead writes early rows before its turn. They are right only on top of since, the position before the first task.
func (t *transaction) runAhead(ctx context.Context, task task, since Position, begun chan<- struct{}, turn <-chan struct{}) error {
	if err := t.send(ctx); err != nil {
		return err
	}
	close(begun)
	if err := t.w.Cursor.Includes(ctx, t.conn, since); err != nil {
		return err
	}
	if err := task.early(ctx, t); err != nil {
		return err
	}
	t.queueTriggerCheck(task.flush)
	if err := t.send(ctx); err != nil {
		return err
	}
	if len(task.flush.recurring) > 0 && t.w.triggersUseTables.Load() {
		return errTriggersUseTables
	}
	if err := t.awaitTurn(ctx, turn); err != nil {
		return err
	}
	t.began = time.Now() // the earlier flushes account for the time until now
	return t.commitLate(ctx, task)
}

func (t *transaction) commitLate(ctx context.Context, task task) error {
	return t.commit(ctx, task.flush, func(ctx context.Context, _ batch.Effect) error { return t.addRows(ctx, task.late) })
}

// keepSerial limits the writer to one connection for a while, unless the reason has nothing to do with overlapping.
func (w *Writer) keepSerial(ctx context.Context, reason error) {
	if ctx.Err() != nil || errors.Is(reason, ErrFenced) || errors.Is(reason, ErrErased) || errors.Is(reason, errTriggersUseTables) {
		return
	}
	w.overlaps.Failed()
	if said, ok := database.Refusal(reason); ok { // a trigger's message may have the ID
		reason = errors.New("PostgreSQL refuses a row with SQLSTATE " + said.Code)
	}
	w.shard.Logger.Info("flushes cannot overlap, so this shard writes to PostgreSQL through one connection for a while", "reason", reason)
}

// errNoTurn ends a deadlock that PostgreSQL cannot see, because one of the two waits in this process. A slow flush that makes
// progress does not count as a deadlock.
var errNoTurn = errors.New("an earlier flush makes no progress: it may be waiting for a row that a trigger has locked in a later flush")

func (t *transaction) awaitTurn(ctx context.Context, turn <-chan struct{}) error {
	const looks = 10
	pause := max(t.w.node.LockTimeout, time.Since(t.began)) / 2 / looks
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
