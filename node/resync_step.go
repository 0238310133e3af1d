package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"headcount/fsm"
	"headcount/internal/resync"
	"headcount/internal/wait"
)

const (
	// A step is given up after so many failures in a row, which outlast an election and the reports of the run.
	resyncAttemptsMax = 20
	resyncRetryPause  = 500 * time.Millisecond

	// resyncPatience is how long a run goes on, and keeps writes refused, while neither a cursor nor a row advances. It
	// waits as long for the sweep to free the memory of the segments before.
	resyncPatience = time.Minute

	// resyncBehindPause is how often PostgreSQL is asked whether it has a mark.
	resyncBehindPause = 50 * time.Millisecond
	// markPatience is how long the cursors may stand still before the mark is set anew. The answer to a repeated batch
	// may name a later entry, which PostgreSQL never hears of.
	markPatience = 10 * time.Second
)

// hopeless is a failure that another attempt would meet again.
type hopeless struct{ error }

func hopelessf(format string, args ...any) error { return hopeless{fmt.Errorf(format, args...)} }

// step calls do with a mark until it succeeds, or there is no hope.
func (r *resyncRun) step(ctx context.Context, name string, do func(context.Context) error) error {
	before := r.progress
	for failures := 0; ; failures++ {
		var err error
		if r.mark == nil {
			err = r.setMark(ctx)
		}
		if err == nil {
			r.progress.Step = name
			r.tell(r.progress)
			err = do(ctx)
		}
		if err == nil {
			r.advance()
			r.tell(r.progress)
			return nil
		}
		r.progress, r.mark = before, nil
		r.progress.Step = resync.Waiting
		r.tell(r.progress)
		switch {
		case context.Cause(ctx) == errStalled:
			return r.explainStall()
		case ctx.Err() != nil:
			return errors.New("it was interrupted, or its node is stopping")
		case errors.As(err, new(hopeless)), failures == resyncAttemptsMax:
			return err
		}
		r.node.logger.Info("resync repeats a step", "step", name, "err", err)
		wait.Pause(ctx, resyncRetryPause)
	}
}

func emptying(title string) fsm.Record { return fsm.Record{Op: fsm.OpEmpty, Segment: []byte(title)} }

// setMark writes one, and waits until PostgreSQL has it.
func (r *resyncRun) setMark(ctx context.Context) error {
	mark, err := r.writeMark(ctx)
	// Only what moves towards the first mark is an advance: later ones move the other cursors while one is stuck.
	first, moved := mark.Indexes, make(map[int]time.Time)
	for still := time.Now(); err == nil; {
		if r.flaws, err = r.node.options.Database.Flaws(ctx, mark); err == nil {
			r.mark = &mark
			return nil
		}
		behind, ok := errors.AsType[*resync.Behind](err)
		if !ok {
			break
		}
		for shard, index := range first {
			if cursor := behind.Cursors[shard]; cursor.Index < index && !cursor.Moved.Equal(moved[shard]) {
				moved[shard], still = cursor.Moved, time.Now()
				r.advance()
			}
		}
		wait.Pause(ctx, resyncBehindPause)
		if err = ctx.Err(); err == nil && time.Since(still) > markPatience {
			mark, err = r.writeMark(ctx)
			still = time.Now()
		}
	}
	return err
}

// writeMark waits while an outbox is full.
func (r *resyncRun) writeMark(ctx context.Context) (resync.Mark, error) {
	for n := r.node; ; {
		_, version, err := n.writeEverywhere(ctx, emptying(r.draft))
		if refusal, ok := errors.AsType[*NotApplied](err); ok && refusal.OutboxFull && ctx.Err() == nil {
			wait.Pause(ctx, resyncRetryPause)
			continue
		} else if err != nil {
			return resync.Mark{}, err
		}
		birth := n.core.Load().document.Birth
		mark := resync.Mark{Incarnation: birth.Incarnation, HashKey: [16]byte(birth.HashKey), Indexes: make([]uint64, len(version)), Now: n.clock.Now()}
		for _, at := range version {
			mark.Indexes[at.Shard] = at.Index
		}
		return mark, nil
	}
}

var errStalled = errors.New("neither a cursor nor a row of PostgreSQL has advanced")

// advance tells [resyncRun.watch] that the run is not stalled.
func (r *resyncRun) advance() { r.advanced.Store(true) }

// watch returns a context that ends with [errStalled] once the run has not advanced for its patience.
func (r *resyncRun) watch(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		last := time.Now()
		wait.Every(ctx, r.patience/10, func() {
			if r.advanced.Swap(false) {
				last = time.Now()
			} else if time.Since(last) >= r.patience {
				cancel(errStalled)
			}
		})
	})
	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
}

// explainStall quotes what the shards' leaders say of their copy: a failure, or else a wait.
func (r *resyncRun) explainStall() error {
	why := "check that it answers, and see headcount status"
	for _, s := range r.node.Status().Shards {
		if s.PostgresFailure != "" {
			why = fmt.Sprintf("the copy of shard %d fails: %s", s.Shard, s.PostgresFailure)
			break
		} else if s.PostgresWait != "" {
			why = fmt.Sprintf("the copy of shard %d waits: %s", s.Shard, s.PostgresWait)
		}
	}
	return fmt.Errorf("%w for %.0f seconds: %s", errStalled, r.patience.Seconds(), why)
}
