package database

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"headcount/internal/testenv/pgtest"
)

// Whoever gives statements more time gives it to round trips too.
func TestARoundTripMayTakeTwiceAsLongAsAStatement(t *testing.T) {
	for setting, want := range map[string]time.Duration{"": time.Minute, "?statement_timeout=2min": 4 * time.Minute, "?statement_timeout=0": 2 * time.Hour} {
		db := DB{pgtest.OpenPool(t, "postgres://127.0.0.1/unused"+setting)}
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := db.RoundTrip(t.Context(), func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
			if !IsTooSlow(err) || time.Since(began) != want {
				t.Errorf("%q: %v after %s, want %s", setting, err, time.Since(began), want)
			}
		})
	}
}
