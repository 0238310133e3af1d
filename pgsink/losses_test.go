package pgsink

import (
	"context"
	"net"
	neturl "net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/internal/testenv"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
)

// watchLosses opens a Sink that copies nothing, as on a node that leads no shard.
func watchLosses(t *testing.T, url string) *Sink {
	t.Helper()
	o := testOptions(t)
	o.LossesEvery = 10 * time.Millisecond
	s := mustOpen(t, url, o)
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { s.WatchLosses(ctx) })
	t.Cleanup(func() {
		cancel()
		watching.Wait()
	})
	return s
}

func awaitLosses(t *testing.T, s *Sink, what string, wanted func(Losses) bool) (l Losses) {
	t.Helper()
	pgtest.Eventually(t, what, func() (known bool) {
		l, known = s.Losses()
		return known && wanted(l)
	})
	return l
}

func isWhole(l Losses) bool { return len(l.GapShards) == 0 && l.Quarantine.Rows == 0 }

func TestLossesAreThoseThatAreStored(t *testing.T) {
	for name, route := range map[string]func(*testing.T, string) string{
		"directly":          func(_ *testing.T, url string) string { return url },
		"through PgBouncer": throughBouncer,
	} {
		t.Run(name, func(t *testing.T) {
			url := pgtest.NewDatabase(t)
			mustMigrate(t, url)
			pgtest.Exec(t, url, hostile)
			as, role := mustParseURL(t, url), pgtest.UniqueName("copier_")
			pgtest.Exec(t, url, strings.ReplaceAll(`CREATE ROLE copier LOGIN PASSWORD 'p';
				GRANT SELECT, INSERT, UPDATE, DELETE ON users, headcount_cursor, quarantine TO copier; GRANT SELECT ON headcount_schema TO copier`, "copier", role))
			as.User = neturl.UserPassword(role, "p")
			watcher := watchLosses(t, route(t, as.String()))
			awaitLosses(t, watcher, "no losses", isWhole)

			copier, outbox := mustOpen(t, url, testOptions(t)), copytest.NewLog(1)
			stop := lead(t, copier, testStream, outbox)
			outbox.Append(put("sticky-1", "s", 1), put("sticky-2", "s", 1), put("check-1", "s", 1))
			first := awaitLosses(t, watcher, "a refused put", func(l Losses) bool { return l.Quarantine.Rows == 1 })
			outbox.Append(erase("sticky-1"), end("sticky-2", "s"))
			q := awaitLosses(t, watcher, "refused deletions", func(l Losses) bool { return l.Quarantine.Rows == 3 }).Quarantine
			if q.Erasures != 1 || q.Deletions != 1 || q.More || !q.Latest.After(first.Quarantine.Latest) {
				t.Errorf("%+v after %+v: want an erasure and a deletion, which are later", q, first.Quarantine)
			}
			pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
			stop()

			pgtest.Exec(t, url, `TRUNCATE users, quarantine, headcount_cursor`)
			lead(t, copier, testStream, outbox)
			gap := awaitLosses(t, watcher, "a gap", func(l Losses) bool { return slices.Equal(l.GapShards, []int{int(testStream.Shard)}) })
			if gap.Quarantine.Rows != 0 || !gap.LatestGap.After(q.Latest) {
				t.Errorf("%+v: want only a gap, after %s", gap, q.Latest)
			}
			pgtest.Exec(t, url, `DELETE FROM headcount_cursor WHERE shard < 0`)
			awaitLosses(t, watcher, "no losses", isWhole)
		})
	}
}

func TestAGapLeavesTheStatusWithItsNote(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	s, outbox := watchLosses(t, url), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	outbox.Append(put("lost", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	pgtest.Exec(t, url, `UPDATE headcount_cursor SET index = 0`)
	outbox.Append(put("later", "s", 1))
	pgtest.Eventually(t, "the outbox drained", outbox.IsDrained)
	awaitLosses(t, s, "a gap", func(l Losses) bool { return len(l.GapShards) == 1 })
	if s.Status().Streams[0].Gap == nil {
		t.Fatal("the status lacks a gap that is open")
	}
	pgtest.Exec(t, url, `DELETE FROM headcount_cursor WHERE shard < 0`)
	pgtest.Eventually(t, "no gap in the status", func() bool { return s.Status().Streams[0].Gap == nil })
}

// A leader may open its cursor before its shard has applied the setting that turns the copy on.
func TestACopyThatBeginsLateHasAGapWithoutAWrite(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	s, outbox := watchLosses(t, url), copytest.NewLog(1)
	lead(t, s, testStream, outbox)
	pgtest.Eventually(t, "the cursor opened", func() bool { return pgtest.Query[int](t, url, `SELECT count(*) FROM headcount_cursor`) == 1 })
	outbox.BeginCopy()
	awaitLosses(t, s, "a gap", func(l Losses) bool { return len(l.GapShards) == 1 })
}

func TestLossesAreUnknownWithoutAnAnswer(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	url := pgtest.NewDatabase(t)
	mustMigrate(t, url)
	s := watchLosses(t, url+"&lock_timeout=0&statement_timeout=0")
	other := pgtest.Connect(t, url)
	for _, fault := range []struct{ begin, end string }{
		{`ALTER TABLE quarantine RENAME TO away`, `ALTER TABLE away RENAME TO quarantine`},
		{`BEGIN; LOCK quarantine`, `ROLLBACK`},
	} {
		awaitLosses(t, s, "an answer", isWhole)
		if _, err := other.Exec(pgtest.Soon(t), fault.begin); err != nil {
			t.Fatal(err)
		}
		pgtest.Eventually(t, "no answer after "+fault.begin, func() bool { _, known := s.Losses(); return !known && s.LossesError() != nil })
		if failure := s.Failure(0); failure != "" {
			t.Errorf("after %s the copy counts as failing: %s", fault.begin, failure)
		}
		if _, err := other.Exec(pgtest.Soon(t), fault.end); err != nil {
			t.Fatal(err)
		}
	}
	awaitLosses(t, s, "an answer", isWhole)
}

func TestASilentServerFailsTheCopyBeforeThatNotices(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := watchLosses(t, "postgres://headcount@"+silent.Addr().String()+"/headcount?connect_timeout=1")
	defer silent.Close()
	pgtest.Eventually(t, "a failure", func() bool { return s.Failure(0) == "PostgreSQL does not answer in time" })
}
