package outbox

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"headcount/internal/testenv/copytest"
	"headcount/pgsink/internal/batch"
)

func TestOnlySmallBatchesLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := copytest.NewLog(1)
		r := &Reader{Outbox: l, Linger: func(batch.Batch) time.Duration { return time.Second }}
		for i, c := range []struct {
			rows int
			wait time.Duration
		}{{1, 0}, {10, time.Second}, {1, 0}, {1, time.Second}} {
			after, began := l.Last, time.Now()
			l.Append(copytest.Listing("s", 1, c.rows, 1)...)
			b, err := r.Await(t.Context(), after, 10, time.Millisecond)
			if err != nil || len(b.Records) != c.rows || time.Since(began) != c.wait {
				t.Errorf("batch %d has %d rows after %s (%v), want %+v", i, len(b.Records), time.Since(began), err, c)
			}
		}
		if b, err := r.Await(t.Context(), l.Last, 10, time.Minute); err != nil || !b.IsEmpty() {
			t.Errorf("an idle outbox gives %+v, %v", b, err)
		}
	})
}

func TestNoBatchFollowsAGap(t *testing.T) {
	l := copytest.NewLog(1)
	l.Trim(l.Append(copytest.Erase("ann")))
	last := l.Append(copytest.Erase("bob"))
	if b, err := (&Reader{Outbox: l}).Between(t.Context(), 0, last, 10); !errors.Is(err, ErrTrimmed) || !b.IsEmpty() {
		t.Errorf("%+v, %v", b, err)
	}
}
