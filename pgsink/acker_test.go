package pgsink

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// TestAcknowledgementsAreFewAndOneAtATime: each is a Raft entry.
func TestAcknowledgementsAreFewAndOneAtATime(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	o := testOptions(t)
	o.AckInterval = 100 * time.Millisecond
	s, outbox := mustOpen(t, url, o), copytest.NewLog(1)
	var underWay, overlaps atomic.Int64
	outbox.AckHook = func(context.Context, uint64) error {
		if underWay.Add(1) > 1 {
			overlaps.Add(1)
		}
		defer underWay.Add(-1)
		time.Sleep(time.Millisecond)
		return nil
	}
	for i := range 800 {
		outbox.Append(put(fmt.Sprintf("user-%d", i), "s", 1))
	}
	begun := time.Now()
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	intervals := int(time.Since(begun)/o.AckInterval) + 1
	if flushes := s.Status().Flushes; flushes < 100 || outbox.Acks > intervals+1 {
		t.Errorf("%d acknowledgements for %d flushes in %d intervals", outbox.Acks, flushes, intervals)
	}
	if overlaps.Load() > 0 {
		t.Error("two acknowledgements in flight")
	}
}

// TestManyRowsAreAcknowledgedEarly: the outbox must not fill up while the interval passes.
func TestManyRowsAreAcknowledgedEarly(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	o.AckInterval, o.AckRows = time.Hour, 100
	s, outbox := mustOpen(t, pgtest.NewDatabase(t), o), copytest.NewLog(1)
	draw := rand.New(rand.NewPCG(1, 1))
	lead(t, s, testStream, outbox)
	first := outbox.Append(put("first", "s", 1))
	pgtest.Eventually(t, "after a quiet time at once", func() bool { return outbox.Acked() == first })
	outbox.Append(copytest.RandomRows(draw, 99)...)
	pgtest.Eventually(t, "the flush is through", func() bool { return s.Status().RowsFlushed == 100 })
	if outbox.Acked() != first {
		t.Error("acknowledged before its time")
	}
	last := outbox.Append(put("last", "s", 1))
	pgtest.Eventually(t, "after enough rows", func() bool { return outbox.Acked() == last })
}

// TestRunWaitsForItsAcknowledgement: nothing of a leadership outlives it.
func TestRunWaitsForItsAcknowledgement(t *testing.T) {
	t.Parallel()
	s, outbox := mustOpen(t, pgtest.NewDatabase(t), testOptions(t)), copytest.NewLog(1)
	outbox.AckHook = func(ctx context.Context, _ uint64) error {
		<-ctx.Done()
		time.Sleep(50 * time.Millisecond) // as slow to leave as a Raft future
		return ctx.Err()
	}
	stop := lead(t, s, testStream, outbox)
	outbox.Append(put("u", "s", 1))
	acking := func() bool {
		outbox.Lock()
		defer outbox.Unlock()
		return outbox.Acking > 0
	}
	pgtest.Eventually(t, "an acknowledgement is in flight", acking)
	stop()
	if acking() {
		t.Fatal("Run returned before its acknowledgement")
	}
}

// TestFailedAcknowledgementDoesNotStopFlushing, after the first, and is repeated.
func TestFailedAcknowledgementDoesNotStopFlushing(t *testing.T) {
	t.Parallel()
	s, outbox := mustOpen(t, pgtest.NewDatabase(t), testOptions(t)), copytest.NewLog(1)
	var healthy atomic.Bool
	outbox.AckHook = func(_ context.Context, index uint64) error {
		if index > 0 && !healthy.Load() {
			return errors.New("no quorum")
		}
		return nil
	}
	lead(t, s, testStream, outbox)
	for i := range 50 {
		outbox.Append(put(fmt.Sprintf("user-%d", i), "s", 1))
	}
	pgtest.Eventually(t, "everything is flushed", func() bool { return s.Status().RowsFlushed == 50 })
	healthy.Store(true)
	pgtest.Eventually(t, "everything is acknowledged", outbox.IsDrained)
	if s.Status().Errors != 0 {
		t.Errorf("status: %+v", s.Status())
	}
}
