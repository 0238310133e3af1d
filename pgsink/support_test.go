package pgsink

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/migrate"
)

// The tests run in parallel, but for those that let go of a port and need it again: another test's connection could take it.
func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

// Short names for the records.
var (
	put, end, erase, suppress = copytest.Put, copytest.Delete, copytest.Erase, copytest.Suppress
	empty, replace            = copytest.Empty, copytest.Replace
)

type (
	memberships = copytest.Memberships
	membership  = copytest.Membership
)

func mustMigrate(t testing.TB, url string) {
	t.Helper()
	if err := MigrateUp(pgtest.Soon(t), url); err != nil {
		t.Fatal(err)
	}
}

// forbidLargeLists takes back the migration for large lists and makes it fail, as it does under a role that may not migrate.
func forbidLargeLists(t testing.TB, url string) {
	t.Helper()
	if err := MigrateDown(pgtest.Soon(t), url, migrate.Newest-migrate.Feed, true); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, url, fmt.Sprintf(`ALTER TABLE headcount_schema ADD CHECK (version < %d)`, migrate.LargeLists))
}

func cursorOf(t *testing.T, url string, st Stream) uint64 {
	t.Helper()
	return uint64(pgtest.Query[int64](t, url, `SELECT index FROM headcount_cursor WHERE incarnation = $1 AND shard = $2`, st.Incarnation, int32(st.Shard)))
}

var pieceRows = Options{}.withDefaults().pieceRows

var testStream = Stream{Incarnation: "2f6c", Shard: 3}

// testOptions retry soon: tests break things and wait for the recovery.
func testOptions(t *testing.T) Options {
	return Options{
		Logger:      slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		AckInterval: 5 * time.Millisecond,
		BackoffMin:  2 * time.Millisecond,
		BackoffMax:  50 * time.Millisecond,
	}
}

func mustOpen(t testing.TB, url string, o Options) *Sink {
	t.Helper()
	s, err := OpenWithoutSeat(url, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// lead runs the Sink on the stream, as a leader does, until the returned stop.
func lead(t testing.TB, s *Sink, st Stream, ob Outbox) (stop func()) {
	t.Helper()
	return copytest.Go(t, func(ctx context.Context) error { return s.Run(ctx, st, ob) })
}

// usersTable reads what PostgreSQL holds, to the second and with the chunks of drafts; a fraction fails the test.
func usersTable(t *testing.T, url string) memberships {
	t.Helper()
	conn := pgtest.Connect(t, url)
	defer func() { _ = conn.Close(t.Context()) }()
	sql := `SELECT id, segment, extract(epoch FROM expired_segment)::text FROM users`
	if pgtest.Query[bool](t, url, `SELECT to_regclass('headcount_drafts') IS NOT NULL`) {
		sql += ` UNION ALL SELECT id, segment, expiry::text FROM headcount_drafts AS c, unnest(ids, expiries) AS k (id, expiry)
			WHERE expiry IS NOT NULL AND NOT EXISTS (SELECT FROM headcount_drafts
				WHERE expiries IS NULL AND number > c.number AND segment IN ('', c.segment) AND k.id = ANY (ids))`
	}
	rows, err := conn.Query(pgtest.Soon(t), sql)
	if err != nil {
		t.Fatal(err)
	}
	held := memberships{}
	var id, segment, expiry string
	_, err = pgx.ForEachRow(rows, []any{&id, &segment, &expiry}, func() error {
		var seconds int64
		whole, fraction, _ := strings.Cut(expiry, ".")
		if _, err := fmt.Sscan(whole, &seconds); err != nil {
			return err
		}
		if strings.Trim(fraction, "0") != "" {
			return fmt.Errorf("expiry %s is not whole seconds", expiry)
		}
		held[membership{id, segment}] = max(held[membership{id, segment}], seconds)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return held
}
