package pgsink

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pgsink/internal/migrate"
	"headcount/pgsink/internal/writer"
)

// Two shards with competing leaders, the feed's maintainer and a reader run at once. Every membership gets exactly the model's events.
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
	mustMigrate(t, w.URL)
	overtakes := seed%4 != 0
	if !overtakes {
		forbidLargeLists(t, w.URL)
	}
	mayBeErased := func(id string) bool { return !overtakes || strings.HasPrefix(id, "user-1") }
	pgtest.Exec(t, w.URL, modelFaults)
	url := w.URL + []string{"&default_query_exec_mode=exec", ""}[seed%2]
	s := w.open(url, modelOptions(t, 40))
	nodes := []*Sink{s, w.open(url, modelOptions(t, 3))} // with flushes that overlap, and with jobs
	var leaders []func()
	elect := func() { // a new leader tries the routes again that have failed
		for _, stop := range leaders {
			stop()
		}
		leaders = []func(){w.lead(nodes[0], 0), w.lead(nodes[0], 1), w.lead(nodes[1], draw.IntN(2))}
	}
	model, read, after := feedModel{memberships{}, map[membership][]string{}}, feedModel{events: map[membership][]string{}}, ""
	follow := func() (more bool) {
		p, err := s.Feed().Read(pgtest.Soon(t), feed.Query{After: after, Limit: 1 + draw.IntN(50)})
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
	for round := 0; modelGoesOn(t, round, 200, overtakes, nodes, writer.RenewedInSlices); round++ { // half a list is seldom enough for that
		if round%25 == 0 {
			elect()
		}
		switch {
		case round == 40:
			w.Drain()
			w.Watch(s, copytest.SegmentName(0), copytest.SegmentName(1), copytest.SegmentName(2))
			clear(model.events)
		case round == 40+int(seed)*15: // rows have stood in for timers so far
			w.Drain()
			w.Keep(s)
		case draw.IntN(15) == 0:
			w.Drain()
		}
		w.Pass(draw.Int64N(6))
		now := w.Facts().Now
		rows, drainFirst := modelEntry(draw, round, func() int64 {
			if draw.IntN(10) == 0 {
				return now - copytest.Bucket - draw.Int64N(20)
			}
			return now + 1 + draw.Int64N(80)
		})
		if drainFirst {
			w.Drain()
		}
		model.expire(now)
		for i := range rows {
			r := &rows[i]
			if r.Segment == nil && !mayBeErased(string(r.ID)) {
				*r = end(string(r.ID), copytest.SegmentName(0))
			}
			if r.Op == fsm.OpPut && r.Expiry >= farOff { // so that all have expired in the end
				r.Expiry += now + 100 - farOff
			}
			model.Apply(now, *r)
		}
		w.Write(rows...)
		follow()
	}
	w.Pass(1000)
	model.expire(w.Facts().Now)
	w.Drain()
	w.Await(`NOT EXISTS (TABLE headcount_timers) AND (SELECT count(seeding) FROM headcount_watches) = 0`)
	for follow() {
	}
	maps.DeleteFunc(model.events, func(k membership, _ []string) bool { return k.Segment == copytest.Draft || k.Segment == "small" })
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
	if kinds := pgtest.Query[int](t, w.URL, `SELECT count(DISTINCT what) FROM headcount_changes`); kinds != 6 {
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
	s = w.open(w.URL, testOptions(t))
	w.Watch(s, "s")
	w.Keep(s)
	w.Await(`seeding IS NULL FROM headcount_watches`)
	return w, s, w.lead(s, 0)
}

// The session is older than the watch, and so is the database, as after a restore.
func TestAFlushDoesNotPassAWatchThatTheDatabaseLacks(t *testing.T) {
	t.Parallel()
	w := newWatching(t, 1)
	s := w.open(w.URL, testOptions(t))
	w.lead(s, 0)
	w.Write(put("ann", "s", farOff))
	w.Drain()
	w.Change(func(f *feed.Facts) { f.Watches = map[string]int64{"s": f.Now} })
	w.Write(end("ann", "s"))
	w.Drain()
	w.Expect(s, "", "ann left removed")
}

func TestRefusedRowsStillGiveEvents(t *testing.T) {
	w, s, _ := watchOne(t)
	pgtest.Exec(t, w.URL, `ALTER TABLE users ADD CHECK (id <> 'bad')`)
	w.Write(put("bad", "s", copytest.Epoch+50), put("ann", "s", farOff))
	w.Pass(100)
	w.Expect(s, "", "bad entered", "ann entered", "bad left expired")
}

// Another node migrates the database, of which the leader knows nothing.
func TestFirstWatchMigratesAndSeeds(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newWatching(t, 1)
	mustMigrate(t, w.URL)
	if err := MigrateDown(pgtest.Soon(t), w.URL, migrate.Newest-migrate.Released, true); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, w.URL, `INSERT INTO users (id, segment, expired_segment) SELECT i, 's', to_timestamp($1::bigint + i) FROM generate_series(-9, 4500) AS i`, copytest.Epoch)
	w.lead(mustOpen(t, w.URL, testOptions(t)), 0)
	w.Write(put("ann", "s", farOff))
	w.Drain()
	s := w.open(w.URL, testOptions(t))
	after := w.Expect(s, feed.Now)
	w.Watch(s, "s")
	w.Write(put("ann", "s", farOff+1), put("bob", "s", farOff))
	w.Expect(s, after, "bob entered")
	w.Keep(s)
	w.Pass(5000)
	w.Await(`(SELECT count(*) FROM headcount_changes WHERE what = 'expired') = 4500 AND (SELECT count(*) FROM headcount_timers) = 2`)
}

func TestRowIsFoundByItsKeyDespiteStaleStatistics(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	pgtest.Exec(t, url, `ALTER TABLE users SET (autovacuum_enabled = off); ANALYZE users;
		INSERT INTO users (id, segment, expired_segment) SELECT i, 's', now() FROM generate_series(1, 20000) AS i`)
	plan := pgtest.Query[string](t, url+"&enable_seqscan=off", `EXPLAIN (FORMAT JSON)
		SELECT (SELECT * FROM headcount_expiry(id, segment)) FROM unnest('{1}'::text[], '{s}'::text[]) AS k (id, segment)`)
	if !strings.Contains(plan, "users_pkey") {
		t.Error(plan)
	}
}

// A renewal passes another one that has the feed's lock, but not the maintainer, which then fences it by moving the horizon.
func TestRenewalsShareTheLockOfTheFeed(t *testing.T) {
	t.Parallel()
	w := newWatching(t, 1)
	s := w.open(w.URL, testOptions(t))
	w.Watch(s, "s")
	w.lead(s, 0)
	w.Write(put("ann", "s", copytest.Epoch+50))
	w.Drain()
	holder := pgtest.Connect(t, w.URL)
	exec := func(sql string) {
		if _, err := holder.Exec(pgtest.Soon(t), sql); err != nil {
			t.Fatal(err)
		}
	}
	exec(`BEGIN; SELECT pg_advisory_xact_lock_shared('headcount_feed'::regclass::integer, 0)`)
	w.Write(put("ann", "s", copytest.Epoch+60))
	w.Drain()

	exec(`SELECT headcount_lock_feed()`)
	w.Write(put("ann", "s", farOff))
	w.Await(`EXISTS (SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory')`)
	exec(fmt.Sprintf(`UPDATE headcount_feed SET horizon = %d; COMMIT`, copytest.Epoch+100))
	w.Expect(s, "", "ann entered", "ann left expired", "ann entered")
	if status := s.Status(); status.Fenced != 1 || status.Errors != 0 {
		t.Errorf("status: %+v", status)
	}
}
