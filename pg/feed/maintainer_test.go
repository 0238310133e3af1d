package feed_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/internal/testenv/scrape"
	"headcount/pg/feed"
	"headcount/pg/pgurl"
	"headcount/pgsink"
)

func TestRenewalInTheOutboxPreventsTheExpiry(t *testing.T) {
	w, s, stop := watchOne(t)
	w.Write(put("early", "s", copytest.Epoch+10), put("ann", "s", copytest.Epoch+50), put("bob", "s", copytest.Epoch+50))
	after := w.Expect(s, "", "early entered", "ann entered", "bob entered")
	stop()
	w.Pass(40)
	w.Write(put("ann", "s", farOff))
	w.Pass(1000)
	after = w.Expect(s, after, "early left expired")
	pgtest.Eventually(t, "the delay is reported", func() bool { return strings.Contains(fmt.Sprint(s.Feed().Findings()), "16m40s behind") })
	pgtest.Eventually(t, "the delay is a metric", feedExposes(t, s, "headcount_feed_lag_seconds 1000"))
	w.lead(s, 0)
	w.Expect(s, after, "bob left expired")
	if days, err := s.Feed().Days(pgtest.Soon(t), "s"); err != nil || !slices.Equal(days, []feed.Day{{At: copytest.Epoch / 86400 * 86400, Entered: 3, Left: 2}}) {
		t.Errorf("days %v, %v", days, err)
	}
}

func feedExposes(t *testing.T, s *pgsink.Sink, sample string) func() bool {
	return func() bool {
		return strings.Contains(scrape.Samples(t, s.Feed().Collect), sample+"\n")
	}
}

func TestTheMaintainerCountsEvents(t *testing.T) {
	t.Parallel()
	w := newWatching(t, 1)
	s := w.open()
	w.Watch(s, "s")
	var keeping sync.WaitGroup
	keeping.Go(func() { s.Feed().Keep(t.Context()) })
	t.Cleanup(keeping.Wait)
	w.Await(`seeding IS NULL FROM headcount_watches`)
	w.lead(s, 0)
	w.Write(put("ann", "s", farOff), put("bob", "s", farOff), put("ann", "other", farOff))
	pgtest.Eventually(t, "two events", feedExposes(t, s, "headcount_feed_events_total 2"))
}

func TestRenewalWritesNoTimer(t *testing.T) {
	testenv.Slow(t)
	w, _, _ := watchOne(t)
	w.Write(put("ann", "s", copytest.Epoch+50))
	w.Drain()
	const version = `SELECT xmin || ' ' || xmax FROM headcount_timers`
	before := pgtest.Query[string](t, w.URL, version)
	w.Write(put("ann", "s", farOff))
	w.Drain()
	if now := pgtest.Query[string](t, w.URL, version); now != before {
		t.Errorf("the timer was written: %s, then %s", before, now)
	}
}

// The flush has read the timer, and waits for the row while the timer goes off.
func TestTimerGoesOffDuringAFlush(t *testing.T) {
	for name, written := range map[string]int64{"a write after the expiry": 100, "a write with an old time": 0} {
		t.Run(name, func(t *testing.T) {
			w, s, _ := watchOne(t)
			w.Write(put("ann", "s", copytest.Epoch+50))
			w.Drain()
			holder := pgtest.Connect(t, w.URL)
			if _, err := holder.Exec(pgtest.Soon(t), `BEGIN; SELECT FROM users FOR UPDATE`); err != nil {
				t.Fatal(err)
			}
			w.Shards[0].Now.Add(written)
			w.Write(put("ann", "s", farOff))
			w.Await(`EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid' AND query LIKE '%INTO users%')`)
			pgtest.Exec(t, w.URL, `UPDATE headcount_feed SET horizon = $1`, copytest.Epoch+100)
			after := w.Expect(s, "", "ann entered", "ann left expired")
			pgurl.End(holder.Close)
			w.Drain()
			w.Expect(s, after, "ann entered")
		})
	}
}

func TestSeedingTakesNoRoomInPostgreSQL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newWatching(t, 1)
	if err := pgsink.MigrateUp(pgtest.Soon(t), w.URL); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, w.URL, `INSERT INTO users SELECT encode(sha256(i::text::bytea), 'hex'), 's', 'infinity' FROM generate_series(1, 30000) AS i`)
	w.URL += "&work_mem=1MB&temp_file_limit=1MB"
	s := w.open()
	w.Watch(s, "s")
	var keeping sync.WaitGroup
	keeping.Go(func() { s.Feed().Keep(t.Context()) })
	t.Cleanup(keeping.Wait)
	w.Await(`count(*) = 30000 FROM headcount_timers`)
}
