package outbox

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"

	"headcount/internal/wait"
)

// ackMax bounds one acknowledgement. Its outcome is then unknown, and it is repeated.
const ackMax = 10 * time.Second

// Acker acknowledges flushes while the next flushes go on: one Raft entry at a time, each for all flushes so far. It may lag
// behind the flushes, but is never ahead of them.
type Acker struct {
	outbox Outbox
	o      AckOptions
	wake   wait.Wakeup

	index atomic.Uint64 // flushed up to here
	rows  atomic.Int64  // flushed since the last acknowledgement was begun
}

// AckOptions configures [NewAcker].
type AckOptions struct {
	Interval          time.Duration // between acknowledgements
	Rows              int           // this many flushed rows are acknowledged before the Interval is over
	Backoff           backoff.BackOff
	Logger            *slog.Logger
	Succeeded, Failed func() // count the attempts
}

// NewAcker returns an Acker that has nothing to acknowledge.
func NewAcker(ob Outbox, o AckOptions) *Acker {
	return &Acker{outbox: ob, o: o, wake: wait.NewWakeup()}
}

// Flushed reports that PostgreSQL has everything up to index. It does not block.
func (a *Acker) Flushed(index uint64, rows int) {
	a.index.Store(index)
	a.rows.Add(int64(rows))
	a.wake.Notify()
}

// Run acknowledges the outbox entries that have been flushed to PostgreSQL, until ctx ends. It acknowledges the first flush
// after an idle period immediately, so that the outbox is empty whenever the shard is idle.
func (a *Acker) Run(ctx context.Context) {
	var begun time.Time // of the last acknowledgement
	for a.due(ctx, begun) {
		begun = time.Now()
		if err := a.Ack(ctx); err != nil {
			if ctx.Err() != nil {
				return
			}
			a.o.Failed()
			a.o.Logger.Warn("rows that PostgreSQL has stored could not be marked as copied in the outbox; trying again", "error", err)
			wait.Pause(ctx, a.o.Backoff.NextBackOff())
			continue
		}
		a.o.Succeeded()
		a.o.Backoff.Reset()
	}
}

// due waits until there is something to acknowledge and it is time to; false when ctx ends.
func (a *Acker) due(ctx context.Context, begun time.Time) bool {
	timer := time.NewTimer(max(0, a.o.Interval-time.Since(begun)))
	defer timer.Stop()
	rested := false
	for {
		if a.index.Load() > a.outbox.Acked() && (rested || a.rows.Load() >= int64(a.o.Rows)) {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-a.wake:
		case <-timer.C:
			rested = true
		}
	}
}

// Ack acknowledges all flushes so far, without waiting for the interval.
func (a *Acker) Ack(ctx context.Context) error {
	a.rows.Store(0)
	ctx, cancel := context.WithTimeout(ctx, ackMax)
	defer cancel()
	return a.outbox.Ack(ctx, a.index.Load())
}
