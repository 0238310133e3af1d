package pgsink

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/drafts"
)

// night is a cluster of one shard, for which five members are a large segment. It watches list and other.
type night struct {
	*watching
	sink     *Sink
	stop     func()
	model    memberships
	after    string       // in the feed
	scanning sync.RWMutex // stops a job's worker while it lists members
}

func newNight(t *testing.T) *night {
	t.Parallel()
	n, o := &night{watching: newWatching(t, 1), model: memberships{}}, testOptions(t)
	n.Shards[0].Window = 1000
	n.Shards[0].OwnsUser = func(id []byte) bool {
		if id[0] == 'u' {
			n.scanning.RLock()
			defer n.scanning.RUnlock()
		}
		return true
	}
	o.FlushRowsMax = 4
	n.sink = n.open(n.URL, o)
	n.Watch(n.sink, "list", "other")
	n.Keep(n.sink)
	n.Await(`count(seeding) = 0 FROM headcount_watches`)
	n.stop = n.lead(n.sink, 0)
	return n
}

func (n *night) write(rows ...fsm.Record) uint64 {
	n.model.Apply(rows)
	return n.Shards[0].Append(rows...)
}

// settle waits for the copy, compares it with the model, and passes over its events.
func (n *night) settle() {
	n.Helper()
	n.Drain()
	copytest.RequireEqual(n.T, usersTable(n.T, n.URL), n.model)
	p, err := n.sink.Feed().Read(pgtest.Soon(n), feed.Query{After: feed.Now, Limit: 1})
	if err != nil {
		n.Fatal(err)
	}
	n.after = p.Next
}

func (n *night) hear(events ...string) {
	n.Helper()
	n.after = n.Expect(n.sink, n.after, events...)
}

// hold writes a change, and keeps its job's worker from listing until release is called.
func (n *night) hold(change fsm.Record) (release func()) {
	n.scanning.Lock()
	release = sync.OnceFunc(n.scanning.Unlock)
	n.Cleanup(release)
	n.write(change)
	n.Await(`index < 0 FROM headcount_cursor`)
	return release
}

const countWrites = `
CREATE TABLE written (what text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO written VALUES (TG_OP || ' ' || coalesce(NEW.id, OLD.id) || ' ' || coalesce(NEW.segment, OLD.segment));
    RETURN NULL;
END $$;
CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON users FOR EACH ROW EXECUTE FUNCTION note()`

func TestAReplacementWritesOnlyTheDifference(t *testing.T) {
	t.Parallel()
	for _, with := range []string{copytest.Draft, "own"} {
		t.Run(with, func(t *testing.T) {
			n := newNight(t)
			n.write(copytest.Listing("list", 1, 9, farOff)...)
			n.settle()
			pgtest.Exec(t, n.URL, countWrites)
			n.write(slices.Concat(copytest.Listing(with, 4, 10, farOff), copytest.Listing(with, 2, 2, copytest.Epoch+50), copytest.Listing(with, 3, 3, farOff+1))...)
			n.write(replace("list", with))
			n.hear("u1 left replaced", "u10 entered")
			n.settle()
			const want = "DELETE u1 list, INSERT u10 list, UPDATE u2 list, UPDATE u3 list"
			if got := pgtest.Query[string](t, n.URL, `SELECT string_agg(what, ', ' ORDER BY what) FROM written WHERE what NOT LIKE '% own'`); got != want {
				t.Errorf("written: %s; want %s", got, want)
			}
			n.Await(`NOT EXISTS (TABLE headcount_drafts) AND NOT EXISTS (SELECT FROM users WHERE NOT ` + pglayout.Close("users") + `)`)
			n.Pass(100)
			n.hear("u2 left expired")
		})
	}
}

func TestALargeChangeHoldsOnlyItsOwnSegment(t *testing.T) {
	n := newNight(t)
	n.write(append(copytest.Listing("list", 1, 9, copytest.Epoch+50), put("ann", "other", copytest.Epoch+50))...)
	n.write(copytest.Listing(copytest.Draft, 2, 11, farOff)...)
	n.settle()
	release := n.hold(replace("list", copytest.Draft))
	n.write(put("bob", "other", farOff), end("u2", "list"), put("u12", "list", farOff), put("u13", "list", farOff))
	n.write(erase("u3"), erase("u11"), put("u14", "list", farOff), erase("u14"), erase("u13"), put("u13", "list", farOff-1))
	n.hear("bob entered", "u3 left removed", "u3 erased")
	n.Pass(100)
	n.hear("ann left expired") // and nobody of the list, which is renewed
	if acked := n.Shards[0].Acked(); acked > pglayout.Cursor(cursorOf(t, n.URL, Stream{testStream.Incarnation, 0})).Index() {
		t.Errorf("%d is acknowledged, although the job needs it", acked)
	}

	release()
	n.Drain()
	p, err := n.sink.Feed().Read(pgtest.Soon(t), feed.Query{After: n.after, Limit: 100})
	var got []string
	for _, c := range p.Changes {
		got = append(got, fmt.Sprint(c.User, " ", c.Change, " ", c.Time-copytest.Epoch))
	}
	if slices.Sort(got); err != nil || strings.Join(got, ", ") != "u1 left 0, u10 entered 0, u12 entered 0, u13 entered 0, u2 left 0" {
		t.Errorf("events %q, %v", got, err)
	}
	n.settle()
}

func TestAnErasureReachesDrafts(t *testing.T) {
	n := newNight(t)
	n.write(copytest.Listing(copytest.Draft, 1, 9, farOff)...)
	n.write(erase("u1"), erase("u2"), end("u3", copytest.Draft), end("u4", "list"))
	n.write(copytest.Listing(copytest.Draft, 2, 2, copytest.Epoch+50)...)
	n.write(append(copytest.Listing(copytest.Draft, 10, 13, farOff), erase("u5"), put("u5", copytest.Draft, copytest.Epoch+60))...)
	n.settle()
	if err := drafts.Scrub(pgtest.Soon(t), n.sink.db, copytest.Epoch); err != nil {
		t.Fatal(err)
	}
	const stored = `SELECT string_agg(id, ' ' ORDER BY id) FROM headcount_drafts, unnest(ids) AS id`
	if got := pgtest.Query[string](t, n.URL, stored); got != "u10 u11 u12 u13 u2 u4 u5 u6 u7 u8 u9" {
		t.Errorf("the chunks name %s", got)
	}
	n.write(erase("u6"))
	n.write(replace("list", copytest.Draft))
	n.settle()
}

// The standby has the same cursor, but lacks pieces of the job.
func TestAJobNoticesThatPiecesAreLost(t *testing.T) {
	n := newNight(t)
	n.write(copytest.Listing("old", 1, 30, farOff)...)
	n.settle()
	pgtest.Exec(t, n.URL, `
CREATE TABLE standby AS SELECT updated_at FROM headcount_cursor;
CREATE FUNCTION fail_over() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF (SELECT count(*) FROM users) < 20 AND EXISTS (TABLE standby) THEN
        INSERT INTO users SELECT 'u' || i, 'old', now() FROM generate_series(1, 30) AS i ON CONFLICT DO NOTHING;
        WITH once AS (DELETE FROM standby RETURNING *) UPDATE headcount_cursor SET updated_at = (TABLE once);
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER fail_over AFTER DELETE ON users EXECUTE FUNCTION fail_over()`)
	n.write(empty("old"))
	n.settle()
	n.Await(`NOT EXISTS (TABLE standby)`)
}

// An earlier release has deleted the old members, and renamed one of the new.
func TestTheJobOfAnEarlierReleaseIsFinished(t *testing.T) {
	n := newNight(t)
	n.write(append(copytest.Listing("old", 1, 9, farOff), copytest.Listing("new", 5, 14, farOff+1)...)...)
	n.settle()
	n.stop()
	entry := n.write(replace("old", "new"))
	pgtest.Exec(t, n.URL, fmt.Sprintf(`DELETE FROM users WHERE segment = 'old'; UPDATE users SET segment = 'old' WHERE id = 'u5';
		UPDATE headcount_cursor SET index = %d`, pglayout.Inside(entry, 2)))
	n.write(end("u6", "old"))
	n.lead(n.sink, 0)
	n.settle()
}

// The log ends with an entry that has no rows.
func TestARestoredClusterGoesOnWithTheJobs(t *testing.T) {
	t.Parallel()
	for _, from := range []string{"a backup", "a backup that lacks writes", "disks that lack writes"} {
		t.Run(from, func(t *testing.T) {
			n, lost := newNight(t), strings.HasSuffix(from, "writes")
			outbox := n.Shards[0]
			n.write(append(copytest.Listing("list", 1, 9, farOff), append(copytest.Listing("new", 5, 14, farOff), put("cy", "small", farOff))...)...)
			n.settle()
			release := n.hold(replace("list", "new"))
			n.write(put("u1", "list", farOff), put("ann", "other", farOff), replace("renamed", "small"))
			fork := n.write(end("ann", "other")) + 1
			n.hear("ann entered", "ann left removed")
			outbox.Lock()
			outbox.Last = fork
			outbox.Unlock()
			if lost {
				n.write(put("bob", "other", farOff))
				n.hear("bob entered")
			}
			holder := pgtest.Connect(t, n.URL)
			if _, err := holder.Exec(pgtest.Soon(t), `BEGIN; SELECT FROM headcount_cursor FOR UPDATE`); err != nil {
				t.Fatal(err)
			}
			release()
			n.stop()
			pgurl.End(holder.Close)

			outbox.Lock()
			outbox.Entries, outbox.Last = slices.DeleteFunc(outbox.Entries, func(e fsm.OutboxBatch) bool { return e.Index > fork }), fork
			outbox.Unlock()
			stream, forks := Stream{"restored", 0}, []Fork{{testStream.Incarnation, fork}}
			if strings.HasPrefix(from, "disks") {
				stream.Incarnation, forks = testStream.Incarnation, nil
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { _ = n.sink.Run(t.Context(), stream, outbox, forks...) }) // the stream is valid
			n.Await(fmt.Sprintf(`EXISTS (SELECT FROM headcount_cursor WHERE incarnation = '%s' AND index > 0)`, stream.Incarnation))
			copytest.RequireEqual(t, usersTable(t, n.URL), n.model)
			n.Await(`count(*) = 2 FROM headcount_changes WHERE id = 'ann'`)
			if ahead := slices.ContainsFunc(n.sink.Status().Streams, func(s StreamStatus) bool { return s.Ahead != nil }); ahead != lost {
				t.Errorf("PostgreSQL is reported to be ahead: %t", ahead)
			}
		})
	}
}

func TestShardsShareTheChunksFromBeforeASplit(t *testing.T) {
	t.Parallel()
	w, o, model := newWatching(t, 2), testOptions(t), memberships{}
	o.FlushRowsMax = 4
	s, owns := w.open(w.URL, o), w.Shards[0].OwnsUser
	w.Shards[0].OwnsUser = nil
	stop := w.lead(s, 0)
	puts := slices.Concat(copytest.Listing("list", 1, 20, 5), copytest.Listing(copytest.Draft, 11, 30, 6))
	w.Shards[0].Append(puts...)
	w.Drain()
	stop()
	w.Shards[0].OwnsUser = owns
	w.lead(s, 0)
	w.lead(s, 1)
	w.Write(replace("list", copytest.Draft))
	w.Drain()
	model.Apply(append(puts, replace("list", copytest.Draft)))
	copytest.RequireEqual(t, usersTable(t, w.URL), model)
	if err := drafts.Scrub(pgtest.Soon(t), s.db, copytest.Epoch); err != nil || pgtest.Query[bool](t, w.URL, `SELECT EXISTS (TABLE headcount_drafts)`) {
		t.Errorf("chunks are left (%v)", err)
	}
}
