package rejected

import (
	"log/slog"
	"testing"
	"time"
)

func TestRecentLooksBackOneOrTwoPeriods(t *testing.T) {
	log, began := New(slog.New(slog.DiscardHandler)), time.Now()
	for _, step := range []struct {
		after          time.Duration
		posted         uint64
		bad            Counts
		read, rejected uint64
		mostly         Cause
	}{
		{after: 0},
		{time.Minute, 100, Counts{ID: 9, Expiry: 1}, 100, 10, ID},
		{recentFor, 0, Counts{}, 100, 10, ID},
		{recentFor + time.Minute, 50, Counts{Expiry: 2}, 150, 12, ID},
		{2 * recentFor, 0, Counts{}, 50, 2, Expiry},
		{after: 3 * recentFor},
	} {
		log.Read.Add(step.posted)
		log.Add(step.bad, "shipper")
		read, rejected, mostly := log.Recent(began.Add(step.after))
		if read != step.read || rejected != step.rejected || rejected > 0 && mostly != step.mostly {
			t.Errorf("after %v: %d of %d, mostly for %v; want %d of %d, for %v", step.after, rejected, read, mostly, step.rejected, step.read, step.mostly)
		}
	}
}
