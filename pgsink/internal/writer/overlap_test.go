package writer

import (
	"errors"
	"fmt"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pg/pglayout"
	"headcount/pgsink/internal/batch"
)

const sqlIDs = `SELECT coalesce(string_agg(id, ' ' ORDER BY id), '') FROM users`

// flushEach returns a flush for each user, none of which moves the index of the cursor.
func flushEach(w *Writer, unless *Erasures, ids ...string) (flushes []*Flush) {
	for _, id := range ids {
		effect := batch.Fold([]fsm.Record{copytest.Put(id, "s", 1)})
		flushes = append(flushes, &Flush{To: w.Cursor.Position(), Effect: effect, Unless: unless})
	}
	return flushes
}

// A standby that lacks the last of them is told apart only by the cursor's time.
func TestMoreFlushesThanConnectionsOverlapWithRisingTimes(t *testing.T) {
	url, w := newWriter(t)
	overlapped := false
	w.node.Took = func(r Route) { overlapped = r == Overlapped }
	var ids []string
	for i := range 30 {
		ids = append(ids, fmt.Sprintf("u%02d", i))
	}
	if done, err := w.WriteAll(pgtest.Soon(t), flushEach(w, nil, ids...)); done != len(ids) || err != nil || !overlapped {
		t.Fatalf("%d are done, overlapped: %t, %v", done, overlapped, err)
	}
	if pgtest.Query[bool](t, url, `SELECT EXISTS (SELECT FROM users AS a, users AS b WHERE a.id < b.id AND a.updated_at >= b.updated_at)`) {
		t.Error("a later flush has an earlier time")
	}
}

// The first flush reads the note, which concerns a row of the third.
func TestAnErasureStopsALaterFlushOfAJob(t *testing.T) {
	t.Run("its row is written early", func(t *testing.T) { eraseDuringAJob(t, false) })
	t.Run("another shard has locked its row", func(t *testing.T) { eraseDuringAJob(t, true) })
}

func eraseDuringAJob(t *testing.T, splitOff bool) {
	url, w := newWriter(t)
	w.shard.Owns = func(_ uint64, id []byte) bool { return !splitOff || string(id) != "cy" }
	if splitOff {
		if _, err := pgtest.Connect(t, url).Exec(pgtest.Soon(t), `BEGIN; INSERT INTO users VALUES ('cy', 's', now())`); err != nil {
			t.Fatal(err)
		}
	}
	ctx, log := pgtest.Soon(t), copytest.NewLog(1)
	log.Last = 10
	log.Append(copytest.Erase("cy"))
	erasure, err := batch.Decode(log.Cut(0, 1), feed.Watches{})
	if err != nil {
		t.Fatal(err)
	}
	note := w.NewErasures().Add(erasure)
	note.For = []uint32{0}
	inJob := With(pglayout.Aside{Through: 6, Jobs: []pglayout.Job{{Entry: 6, Titles: []string{"s"}}}})
	if err := w.Write(ctx, Flush{To: inJob, Note: note}); err != nil {
		t.Fatal(err)
	}
	done, err := w.WriteAll(ctx, flushEach(w, w.NewErasures(), "ann", "bob", "cy", "di"))
	if ids := pgtest.Query[string](t, url, sqlIDs); done != 2 || !errors.Is(err, ErrErased) || ids != "ann bob" {
		t.Errorf("%d are done, with the rows %q: %v", done, ids, err)
	}
	if !w.overlaps.Allows() {
		t.Error("the flushes have got in each other's way")
	}
}
