package pgsink

import (
	"errors"
	"testing"

	"headcount/internal/feed"
)

// wantGoneOnlyFor wants that a cursor is gone for the readers of one segment and of all, and not for those of another.
func (w *watching) wantGoneOnlyFor(s *Sink, after, title, other, cause string) {
	w.Helper()
	w.expectGone(s, after, cause)
	if _, err := s.Feed().Read(soon(w), feed.Query{After: after, Segments: []string{title}, Limit: 1}); !errors.Is(err, feed.ErrGone) {
		w.Errorf("a reader of %s: %v", title, err)
	}
	if _, err := s.Feed().Read(soon(w), feed.Query{After: after, Segments: []string{other}, Limit: 1}); err != nil {
		w.Errorf("a reader of %s: %v", other, err)
	}
}

func TestAPurgedErasureConcernsOnlyTheReadersOfItsSegment(t *testing.T) {
	w, s, _ := watchOne(t)
	w.watch(s, "s", "other")
	w.write(put("ann", "s", farOff))
	after := w.expect(s, "", "ann entered")
	w.write(erase("ann"), put("bob", "other", farOff))
	w.drain()
	w.pass(w.Facts().PurgeWithin)
	w.await(`purged > 0 FROM headcount_feed`)
	w.wantGoneOnlyFor(s, after, "s", "other", "erasure")
}

func TestAWatchThatWasOffLeavesAHole(t *testing.T) {
	w, s, _ := watchOne(t)
	w.watch(s, "s", "other", "quiet")
	w.write(put("ann", "s", farOff), put("bob", "other", farOff))
	after := w.expect(s, "", "ann entered", "bob entered")
	w.watch(s, "other")
	w.write(end("ann", "s"))
	w.drain()
	w.watch(s, "s", "other", "quiet")
	w.wantGoneOnlyFor(s, after, "s", "other", "not watched")
	w.wantGoneOnlyFor(s, after, "quiet", "other", "not watched")

	// A new reader gets nothing from before the hole.
	now := w.expect(s, feed.Now)
	w.write(put("eve", "s", farOff))
	w.expect(s, now, "eve entered")
	first, err := s.Feed().Read(soon(t), feed.Query{Limit: 1})
	if err != nil || len(first.Changes) != 1 || first.Changes[0].User != "bob" {
		t.Fatalf("%+v, %v", first, err)
	}
	w.expect(s, first.Next, "eve entered")
}

// The stamps of the first server are a day ahead, and the standby lacks all that it has stamped.
func TestIDsRiseAfterAFailover(t *testing.T) {
	w, s, stop := watchOne(t)
	execute(t, w.url, `UPDATE headcount_feed SET head_stamp = headcount_stamp(0) + 86400e6`)
	w.write(put("ann", "s", farOff))
	lost := w.expect(s, "", "ann entered")
	ahead := query[int64](t, w.url, `SELECT max(stamp) FROM headcount_changes`)
	eventually(t, "the cluster is ahead of the stamps", func() bool { return w.Facts().Stamp > ahead })
	w.drain()
	stop()
	execute(t, w.url, `TRUNCATE headcount_changes; UPDATE headcount_feed SET head = 0, head_stamp = 0`)
	w.lead(s, 0)
	w.write(put("bob", "s", farOff))
	if next := w.expect(s, "", "bob entered"); next <= lost {
		t.Errorf("%s follows %s", next, lost)
	}
	w.expectGone(s, lost, "restored")
}

// Logical replication copies the rows, and leaves the sequence at its beginning.
func TestAWatchNeedsNoSequence(t *testing.T) {
	w, s, _ := watchOne(t)
	execute(t, w.url, `ALTER TABLE headcount_watches ALTER number RESTART`)
	w.watch(s, "s", "other")
	w.write(put("ann", "other", farOff))
	w.expect(s, "", "ann entered")
}
