package pgsink

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/pgurl"
	"headcount/internal/testenv"
)

// Two shards with two leaders each, a keeper and a reader run at once. Every membership gets exactly the model's events.
// Only if an erasure overtakes a large change may the user's earlier events be left out.
func TestFeedEqualsTheModel(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for seed := uint64(1); seed <= testenv.Rounds[uint64](t, 4, 1); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runFeedModel(t, seed) })
	}
}

func runFeedModel(t *testing.T, seed uint64) {
	w, draw := newWatching(t, 2), rand.New(rand.NewPCG(seed, 67))
	mustMigrate(t, w.url)
	overtakes := seed%4 != 0
	w.shards[0].inTurn, w.shards[1].inTurn = !overtakes, !overtakes
	mayBeErased := func(id string) bool { return !overtakes || strings.HasPrefix(id, "user-1") }
	var s *Sink
	for _, rowsMax := range []int{3, 60} { // with sweeps, and with flushes that overlap
		o := testOptions(t)
		o.FlushRowsMax = rowsMax
		s = w.open(w.url+[]string{"&default_query_exec_mode=exec", ""}[seed%2], o)
		w.lead(s, 0)
		w.lead(s, 1)
	}
	model, read, after := feedModel{memberships{}, map[membership][]string{}}, feedModel{events: map[membership][]string{}}, ""
	follow := func() (more bool) {
		p, err := s.Feed().Read(soon(t), feed.Query{After: after, Limit: 1 + draw.IntN(50)})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range p.Changes {
			if c.Event <= after {
				t.Fatalf("event %s follows %s", c.Event, after)
			}
			read.tell(membership{c.User, c.Segment}, cmp.Or(c.Reason, c.Change), c.Time)
			after = c.Event
		}
		return p.More
	}
	for round := range 400 {
		switch {
		case round == 40:
			w.drain()
			w.watch(s, segmentName(0), segmentName(1), segmentName(2))
			clear(model.events)
		case round == 40+int(seed)*15: // rows have stood in for timers so far
			w.drain()
			w.keep(s)
		case draw.IntN(15) == 0:
			w.drain()
		}
		w.pass(draw.Int64N(6))
		now, rows := w.Facts().Now, randomEntry(draw, 1+draw.IntN(12))
		model.expire(now)
		for i := range rows {
			r := &rows[i]
			if round%100 >= 70 && r.ID != nil {
				r.ID = fmt.Append(r.ID, "-", draw.IntN(10))
			}
			if r.Segment == nil && !mayBeErased(string(r.ID)) {
				*r = end(string(r.ID), segmentName(0))
			}
			if r.Op == fsm.OpPut {
				r.Expiry = now + 1 + draw.Int64N(80)
				if draw.IntN(10) == 0 {
					r.Expiry = now - feedBucket - draw.Int64N(20)
				}
			}
			model.apply(now, *r)
		}
		w.write(rows...)
		follow()
	}
	w.pass(1000)
	model.expire(w.Facts().Now)
	w.drain()
	w.await(`NOT EXISTS (TABLE headcount_timers) AND (SELECT count(seeding) FROM headcount_watches) = 0`)
	for follow() {
	}
	maps.DeleteFunc(model.events, func(k membership, _ []string) bool { return k.segment == segmentName(3) })
	for k, want := range model.events {
		if overtakes && slices.ContainsFunc(want, func(e string) bool { return strings.HasPrefix(e, "erased") }) {
			requireAlternation(t, k, read.events[k])
			read.events[k] = want
		}
		if !slices.Equal(read.events[k], want) {
			t.Fatalf("%v:\n got %q\nwant %q", k, read.events[k], want)
		}
	}
	if len(read.events) != len(model.events) {
		t.Errorf("%d memberships have events, want %d", len(read.events), len(model.events))
	}
	if kinds := query[int](t, w.url, `SELECT count(DISTINCT what) FROM headcount_changes`); kinds != 6 {
		t.Errorf("only %d kinds of event were tested", kinds)
	}
}

// requireAlternation takes the events of a membership that is over, and may have begun before the watch.
func requireAlternation(t *testing.T, k membership, events []string) {
	t.Helper()
	var got strings.Builder
	for _, e := range events {
		got.WriteString(cmp.Or(map[string]string{"ent": "+", "era": "x"}[e[:3]], "-"))
	}
	if !regexp.MustCompile(`^(-x*)?(\+-x*)*$`).MatchString(got.String()) {
		t.Errorf("%v has the events %q", k, events)
	}
}

// watchOne returns a cluster of one shard that watches the segment s.
func watchOne(t *testing.T) (w *watching, s *Sink, stopCopy func()) {
	t.Parallel()
	w = newWatching(t, 1)
	s = w.open(w.url, testOptions(t))
	w.watch(s, "s")
	w.keep(s)
	w.await(`seeding IS NULL FROM headcount_watches`)
	return w, s, w.lead(s, 0)
}

func TestRenewalInTheOutboxPreventsTheExpiry(t *testing.T) {
	w, s, stop := watchOne(t)
	w.write(put("early", "s", feedEpoch+10), put("ann", "s", feedEpoch+50), put("bob", "s", feedEpoch+50))
	after := w.expect(s, "", "early entered", "ann entered", "bob entered")
	stop()
	w.pass(40)
	w.write(put("ann", "s", farOff))
	w.pass(1000)
	after = w.expect(s, after, "early left expired")
	eventually(t, "the delay is reported", func() bool { return strings.Contains(fmt.Sprint(s.Feed().Findings()), "16m40s behind") })
	eventually(t, "the delay is a metric", feedExposes(s, "headcount_feed_lag_seconds 1000"))
	w.lead(s, 0)
	w.expect(s, after, "bob left expired")
	if days, err := s.Feed().Days(soon(t), "s"); err != nil || !slices.Equal(days, []feed.Day{{At: feedEpoch / 86400 * 86400, Entered: 3, Left: 2}}) {
		t.Errorf("days %v, %v", days, err)
	}
}

func feedExposes(s *Sink, sample string) func() bool {
	return func() bool {
		var text strings.Builder
		s.Feed().WriteMetrics(&text)
		return strings.Contains(text.String(), sample+"\n")
	}
}

func TestTheKeeperCountsEvents(t *testing.T) {
	t.Parallel()
	w := newWatching(t, 1)
	s := w.open(w.url, testOptions(t))
	w.watch(s, "s")
	var keeping sync.WaitGroup
	keeping.Go(func() { s.Feed().Keep(t.Context()) })
	t.Cleanup(keeping.Wait)
	w.await(`seeding IS NULL FROM headcount_watches`)
	w.lead(s, 0)
	w.write(put("ann", "s", farOff), put("bob", "s", farOff), put("ann", "other", farOff))
	eventually(t, "two events", feedExposes(s, "headcount_feed_events_total 2"))
}

func TestRenewalWritesNoTimer(t *testing.T) {
	testenv.Slow(t)
	w, _, _ := watchOne(t)
	w.write(put("ann", "s", feedEpoch+50))
	w.drain()
	const version = `SELECT xmin || ' ' || xmax FROM headcount_timers`
	before := query[string](t, w.url, version)
	w.write(put("ann", "s", farOff))
	w.drain()
	if now := query[string](t, w.url, version); now != before {
		t.Errorf("the timer was written: %s, then %s", before, now)
	}
}

// The flush has read the timer, and waits for the row while the timer goes off.
func TestTimerGoesOffDuringAFlush(t *testing.T) {
	for name, written := range map[string]int64{"a write after the expiry": 100, "a write with an old time": 0} {
		t.Run(name, func(t *testing.T) {
			w, s, _ := watchOne(t)
			w.write(put("ann", "s", feedEpoch+50))
			w.drain()
			holder := connect(t, w.url)
			if _, err := holder.Exec(soon(t), `BEGIN; SELECT FROM users FOR UPDATE`); err != nil {
				t.Fatal(err)
			}
			w.shards[0].now.Add(written)
			w.write(put("ann", "s", farOff))
			w.await(`EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'transactionid' AND query LIKE '%INTO users%')`)
			execute(t, w.url, `UPDATE headcount_feed SET horizon = $1`, feedEpoch+100)
			after := w.expect(s, "", "ann entered", "ann left expired")
			pgurl.End(holder.Close)
			w.drain()
			w.expect(s, after, "ann entered")
		})
	}
}

func TestErasedUserLeavesTheFeed(t *testing.T) {
	w, s, _ := watchOne(t)
	w.write(put("bob", "s", farOff), put("ann", "s", farOff), end("ann", "s"))
	slow := w.expect(s, "", "bob entered", "ann entered", "ann left removed")
	w.watch(s)
	w.write(erase("stranger"), erase("ann"))
	quick := w.expect(s, slow, "ann erased")
	w.pass(w.Facts().PurgeWithin)
	w.await(`NOT EXISTS (SELECT FROM headcount_changes WHERE id = 'ann') AND NOT EXISTS (TABLE headcount_watches) AND NOT EXISTS (TABLE headcount_timers)`)
	w.expect(s, quick)
	w.expectGone(s, slow, "erasure")
	fresh, err := s.Feed().Read(soon(t), feed.Query{Limit: 1})
	if err != nil || fresh.Changes[0].User != "bob" {
		t.Fatalf("%+v, %v", fresh, err)
	}
	w.expect(s, fresh.Next)
}

func TestOldEventsAreDeleted(t *testing.T) {
	w, s, _ := watchOne(t)
	old := w.expect(s, "")
	w.write(put("ann", "s", farOff))
	w.drain()
	current := w.expect(s, feed.Now)
	w.pass(7*86400 + 1)
	w.await(`NOT EXISTS (TABLE headcount_changes)`)
	w.expectGone(s, old, "changes.keep")
	w.expect(s, current)
	for _, bad := range []string{"1", "-", current + "-0", current + "-f-f-f", "\x00"} {
		if _, err := s.Feed().Read(soon(t), feed.Query{After: bad}); !errors.Is(err, feed.ErrCursor) {
			t.Errorf("after %q: %v", bad, err)
		}
	}
}

func TestFeedOfADatabaseThatWasReplaced(t *testing.T) {
	for _, window := range []int{0, 100} {
		t.Run(fmt.Sprint(window, " entries kept"), func(t *testing.T) {
			t.Parallel()
			w := newWatching(t, 1)
			w.shards[0].window = window
			s := w.open(w.url, testOptions(t))
			w.watch(s, "s")
			stop, early := w.lead(s, 0), w.expect(s, "")
			w.write(put("ann", "s", farOff))
			late := w.expect(s, early, "ann entered")
			w.drain()
			stop()
			execute(t, w.url, `DROP SCHEMA public CASCADE; CREATE SCHEMA public`)
			w.lead(s, 0)
			w.write(put("bob", "s", farOff))
			w.drain()
			w.expectGone(s, late, "restored")
			webhook, err := s.Feed().Position(soon(t), "crm")
			if err != nil {
				t.Fatal(err)
			}
			for _, after := range []string{early, webhook} {
				if window == 0 {
					w.expectGone(s, after, "restored")
				} else {
					w.expect(s, after, "ann entered", "bob entered")
				}
			}
		})
	}
}

// The session is older than the watch, and so is the database, as after a restore.
func TestAFlushDoesNotPassAWatchThatTheDatabaseLacks(t *testing.T) {
	t.Parallel()
	w := newWatching(t, 1)
	s := w.open(w.url, testOptions(t))
	w.lead(s, 0)
	w.write(put("ann", "s", farOff))
	w.drain()
	w.change(func(f *feed.Facts) { f.Watches = map[string]int64{"s": f.Now} })
	w.write(end("ann", "s"))
	w.drain()
	w.expect(s, "", "ann left removed")
}

func TestRefusedRowsStillGiveEvents(t *testing.T) {
	w, s, _ := watchOne(t)
	execute(t, w.url, `ALTER TABLE users ADD CHECK (id <> 'bad')`)
	w.write(put("bad", "s", feedEpoch+50), put("ann", "s", farOff))
	w.pass(100)
	w.expect(s, "", "bad entered", "ann entered", "bad left expired")
}

// Another node migrates the database, of which the leader knows nothing.
func TestFirstWatchMigratesAndSeeds(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newWatching(t, 1)
	mustMigrate(t, w.url)
	if err := MigrateDown(soon(t), w.url, newest(t)-versionReleased); err != nil {
		t.Fatal(err)
	}
	execute(t, w.url, `INSERT INTO users (id, segment, expired_segment) SELECT i, 's', to_timestamp($1::bigint + i) FROM generate_series(-9, 4500) AS i`, feedEpoch)
	w.lead(mustOpen(t, w.url, testOptions(t)), 0)
	w.write(put("ann", "s", farOff))
	w.drain()
	s := w.open(w.url, testOptions(t))
	after := w.expect(s, feed.Now)
	w.watch(s, "s")
	w.write(put("ann", "s", farOff+1), put("bob", "s", farOff))
	w.expect(s, after, "bob entered")
	w.keep(s)
	w.pass(5000)
	w.await(`(SELECT count(*) FROM headcount_changes WHERE what = 'expired') = 4500 AND (SELECT count(*) FROM headcount_timers) = 2`)
}

func TestFeedOfARestoredCluster(t *testing.T) {
	w, s, _ := watchOne(t)
	w.write(put("ann", "s", feedEpoch+500))
	w.pass(1000)
	after := w.expect(s, "", "ann entered", "ann left expired")

	w.pass(-1000)
	w.await(`EXISTS (TABLE headcount_timers)`)
	w.expectGone(s, after, "restored")
	w.write(end("ann", "s"))
	after = w.expect(s, "", "ann left removed")

	w.change(func(f *feed.Facts) { f.Incarnation = "with the watch" })
	w.await(`incarnation = 'with the watch' FROM headcount_feed`)
	w.expect(s, after)
	w.change(func(f *feed.Facts) { f.Incarnation, f.Watches = "without", nil })
	w.await(`incarnation = 'without' FROM headcount_feed`)
	w.expectGone(s, after, "restored")
}

func TestRowIsFoundByItsKeyDespiteStaleStatistics(t *testing.T) {
	t.Parallel()
	url := newDatabase(t)
	mustMigrate(t, url)
	execute(t, url, `ALTER TABLE users SET (autovacuum_enabled = off); ANALYZE users;
		INSERT INTO users (id, segment, expired_segment) SELECT i, 's', now() FROM generate_series(1, 20000) AS i`)
	plan := query[string](t, url+"&enable_seqscan=off", `EXPLAIN (FORMAT JSON)
		SELECT (SELECT * FROM headcount_expiry(id, segment)) FROM unnest('{1}'::text[], '{s}'::text[]) AS k (id, segment)`)
	if !strings.Contains(plan, "users_pkey") {
		t.Error(plan)
	}
}
