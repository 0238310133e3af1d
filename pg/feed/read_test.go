package feed_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pg/pglayout"
)

func TestLookingAtTheFeed(t *testing.T) {
	w, s, _ := watchOne(t)
	w.Write(put("ann", "s", farOff), put("bob", "s", farOff), put("eve", "s", farOff))
	w.Pass(100)
	since := w.Facts().Now
	w.Write(end("bob", "s"), erase("eve"), erase("ann"), put("ann", "s", farOff))
	w.Expect(s, "", "ann entered", "bob entered", "eve entered", "bob left removed", "eve left removed", "eve erased", "ann left removed", "ann erased", "ann entered")

	for want, q := range map[string]feed.Query{
		"ann entered, bob left, bob entered": {Newest: true, Discreet: true},
		"bob entered, ann entered":           {Change: "entered", Discreet: true},
		"bob left":                           {Change: "left", Discreet: true},
		"ann erased, eve erased":             {Change: "erased", Newest: true, Discreet: true},
		"bob left, ann entered":              {Since: since, Discreet: true},
		"":                                   {Newest: true, Segments: []string{"other"}},
	} {
		for _, q.Limit = range []int{1, 2, 100} {
			var got []string
			for page := (feed.Page{More: true}); page.More && len(got) < 20; {
				var err error
				q.After = page.Next
				if page, err = s.Feed().Read(pgtest.Soon(t), q); err != nil {
					t.Fatal(err)
				}
				for _, c := range page.Changes {
					got = append(got, c.User+" "+c.Change)
				}
			}
			if strings.Join(got, ", ") != want {
				t.Errorf("%+v: %q, want %s", q, got, want)
			}
		}
	}
}

// PostgreSQL may be exchanged for a lagging standby after a node has seen that it has an erasure.
func TestNoPageComesFromASnapshotThatIsTooOld(t *testing.T) {
	w, s, _ := watchOne(t)
	w.Write(put("ann", "s", farOff))
	w.Expect(s, "", "ann entered")
	for _, c := range []struct {
		least   pglayout.Progress
		refused bool
	}{
		{pglayout.Progress{0: {Done: 1}}, false},
		{pglayout.Progress{0: {Done: 1000}}, true},
		{pglayout.Progress{0: {Done: 1, Through: 1000}}, true},
		{pglayout.Progress{0: {Done: 1}, 1: {Done: 1}}, true},
	} {
		page, err := s.Feed().Read(pgtest.Soon(t), feed.Query{Newest: true, Limit: 10, Least: c.least})
		if (err != nil) != c.refused || (len(page.Changes) == 0) != c.refused {
			t.Errorf("at least %v: %+v, %v", c.least, page, err)
		}
	}
}

func TestErasedUserLeavesTheFeed(t *testing.T) {
	w, s, _ := watchOne(t)
	w.Write(put("bob", "s", farOff), put("ann", "s", farOff), end("ann", "s"))
	slow := w.Expect(s, "", "bob entered", "ann entered", "ann left removed")
	w.Watch(s)
	w.Write(erase("stranger"), erase("ann"))
	quick := w.Expect(s, slow, "ann erased")
	w.Pass(w.Facts().PurgeWithin)
	w.Await(`NOT EXISTS (SELECT FROM headcount_changes WHERE id = 'ann') AND NOT EXISTS (TABLE headcount_watches) AND NOT EXISTS (TABLE headcount_timers)`)
	w.Expect(s, quick)
	w.ExpectGone(s, slow, "erasure")
	fresh, err := s.Feed().Read(pgtest.Soon(t), feed.Query{Limit: 1})
	if err != nil || fresh.Changes[0].User != "bob" {
		t.Fatalf("%+v, %v", fresh, err)
	}
	w.Expect(s, fresh.Next)
}

func TestOldEventsAreDeleted(t *testing.T) {
	w, s, _ := watchOne(t)
	old := w.Expect(s, "")
	w.Write(put("ann", "s", farOff))
	w.Drain()
	current := w.Expect(s, feed.Now)
	w.Pass(7*86400 + 1)
	w.Await(`NOT EXISTS (TABLE headcount_changes)`)
	w.ExpectGone(s, old, "changes.keep")
	w.Expect(s, current)
	for _, bad := range []string{"1", "-", current + "-0", current + "-f-f-f", "\x00"} {
		if _, err := s.Feed().Read(pgtest.Soon(t), feed.Query{After: bad}); !errors.Is(err, feed.ErrCursor) {
			t.Errorf("after %q: %v", bad, err)
		}
	}
}

func TestFeedOfADatabaseThatWasReplaced(t *testing.T) {
	for _, window := range []int{0, 100} {
		t.Run(fmt.Sprint(window, " entries kept"), func(t *testing.T) {
			t.Parallel()
			w := newWatching(t, 1)
			w.Shards[0].Window = window
			s := w.open()
			w.Watch(s, "s")
			stop, early := w.lead(s, 0), w.Expect(s, "")
			w.Write(put("ann", "s", farOff))
			late := w.Expect(s, early, "ann entered")
			w.Drain()
			stop()
			pgtest.Exec(t, w.URL, `DROP SCHEMA public CASCADE; CREATE SCHEMA public`)
			w.lead(s, 0)
			w.Write(put("bob", "s", farOff))
			w.Drain()
			w.ExpectGone(s, late, "restored")
			webhook, err := s.Feed().Position(pgtest.Soon(t), "crm")
			if err != nil {
				t.Fatal(err)
			}
			for _, after := range []string{early, webhook} {
				if window == 0 {
					w.ExpectGone(s, after, "restored")
				} else {
					w.Expect(s, after, "ann entered", "bob entered")
				}
			}
		})
	}
}

func TestFeedOfARestoredCluster(t *testing.T) {
	w, s, _ := watchOne(t)
	w.Write(put("ann", "s", copytest.Epoch+500))
	w.Pass(1000)
	after := w.Expect(s, "", "ann entered", "ann left expired")

	w.Pass(-1000)
	w.Await(`EXISTS (TABLE headcount_timers)`)
	w.ExpectGone(s, after, "restored")
	w.Write(end("ann", "s"))
	after = w.Expect(s, "", "ann left removed")

	w.Change(func(f *feed.Facts) { f.Incarnation = "with the watch" })
	w.Await(`incarnation = 'with the watch' FROM headcount_feed`)
	w.Expect(s, after)
	w.Change(func(f *feed.Facts) { f.Incarnation, f.Watches = "without", nil })
	w.Await(`incarnation = 'without' FROM headcount_feed`)
	w.ExpectGone(s, after, "restored")
}
