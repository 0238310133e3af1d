package feed_test

import (
	"errors"
	"testing"

	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pgsink"
)

// wantGoneOnlyFor wants that a cursor is gone for the readers of one segment and of all, and not for those of another.
func (w *watching) wantGoneOnlyFor(s *pgsink.Sink, after, title, other, cause string) {
	w.Helper()
	w.ExpectGone(s, after, cause)
	if _, err := s.Feed().Read(pgtest.Soon(w), feed.Query{After: after, Segments: []string{title}, Limit: 1}); !errors.Is(err, feed.ErrGone) {
		w.Errorf("a reader of %s: %v", title, err)
	}
	if _, err := s.Feed().Read(pgtest.Soon(w), feed.Query{After: after, Segments: []string{other}, Limit: 1}); err != nil {
		w.Errorf("a reader of %s: %v", other, err)
	}
}

func TestAPurgedErasureConcernsOnlyTheReadersOfItsSegment(t *testing.T) {
	w, s, _ := watchOne(t)
	w.Watch(s, "s", "other")
	w.Write(put("ann", "s", farOff))
	after := w.Expect(s, "", "ann entered")
	w.Write(erase("ann"), put("bob", "other", farOff))
	w.Drain()
	w.Pass(w.Facts().PurgeWithin)
	w.Await(`purged > 0 FROM headcount_feed`)
	w.wantGoneOnlyFor(s, after, "s", "other", "erasure")
}

func TestAWatchThatWasOffLeavesAHole(t *testing.T) {
	w, s, _ := watchOne(t)
	w.Watch(s, "s", "other", "quiet")
	w.Write(put("ann", "s", farOff), put("bob", "other", farOff))
	after := w.Expect(s, "", "ann entered", "bob entered")
	w.Watch(s, "other")
	w.Write(end("ann", "s"))
	w.Drain()
	w.Watch(s, "s", "other", "quiet")
	w.wantGoneOnlyFor(s, after, "s", "other", "not watched")
	w.wantGoneOnlyFor(s, after, "quiet", "other", "not watched")

	// A new reader gets nothing from before the hole.
	now := w.Expect(s, feed.Now)
	w.Write(put("eve", "s", farOff))
	w.Expect(s, now, "eve entered")
	first, err := s.Feed().Read(pgtest.Soon(t), feed.Query{Limit: 1})
	if err != nil || len(first.Changes) != 1 || first.Changes[0].User != "bob" {
		t.Fatalf("%+v, %v", first, err)
	}
	w.Expect(s, first.Next, "eve entered")
}

// The stamps of the first server are a day ahead, and the standby lacks all that it has stamped.
func TestIDsRiseAfterAFailover(t *testing.T) {
	w, s, stop := watchOne(t)
	pgtest.Exec(t, w.URL, `UPDATE headcount_feed SET head_stamp = headcount_stamp(0) + 86400e6`)
	w.Write(put("ann", "s", farOff))
	lost := w.Expect(s, "", "ann entered")
	ahead := pgtest.Query[int64](t, w.URL, `SELECT max(stamp) FROM headcount_changes`)
	pgtest.Eventually(t, "the cluster is ahead of the stamps", func() bool { return w.Facts().Stamp > ahead })
	w.Drain()
	stop()
	pgtest.Exec(t, w.URL, `TRUNCATE headcount_changes; UPDATE headcount_feed SET head = 0, head_stamp = 0`)
	w.lead(s, 0)
	w.Write(put("bob", "s", farOff))
	if next := w.Expect(s, "", "bob entered"); next <= lost {
		t.Errorf("%s follows %s", next, lost)
	}
	w.ExpectGone(s, lost, "restored")
}

// Logical replication copies the rows, and leaves the sequence at its beginning.
func TestAWatchNeedsNoSequence(t *testing.T) {
	w, s, _ := watchOne(t)
	pgtest.Exec(t, w.URL, `ALTER TABLE headcount_watches ALTER number RESTART`)
	w.Watch(s, "s", "other")
	w.Write(put("ann", "other", farOff))
	w.Expect(s, "", "ann entered")
}
