package writer

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/testenv/copytest"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/feed"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/dbtest"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

func newWriter(t *testing.T) (url string, w *Writer) {
	t.Parallel()
	url, db, schema := dbtest.Migrated(t, "")
	w = New(
		&Node{DB: db, Schema: schema, Feed: new(feed.Feed), RowsMax: 100_000, PieceRows: 2048, Connections: 4, LockTimeout: pgtest.Patience, Took: func(Route) {}},
		Shard{Incarnation: "2f6c", Logger: slog.Default(), Committed: func(Flush, int, time.Duration) {}},
	)
	if err := w.Cursor.Open(pgtest.Soon(t), After(5)); err != nil {
		t.Fatal(err)
	}
	return url, w
}

func write(t *testing.T, w *Writer, index uint64, records ...fsm.Record) error {
	return w.Write(pgtest.Soon(t), Flush{To: After(index), Entry: index, Effect: batch.Fold(records)})
}

func TestEveryTransactionIsFenced(t *testing.T) {
	for name, c := range map[string]struct {
		change   string
		includes bool
	}{
		"another leader has flushed":       {`UPDATE headcount_cursor SET index = 6, updated_at = now()`, true},
		"another leader has renewed":       {`UPDATE headcount_cursor SET updated_at = now()`, true},
		"a standby lacks renewals":         {`UPDATE headcount_cursor SET updated_at = updated_at - interval '1 microsecond'`, false},
		"another leader refills a restore": {`UPDATE headcount_cursor SET index = 4, updated_at = now()`, false},
		"the cursor is gone":               {`DELETE FROM headcount_cursor`, false},
	} {
		t.Run(name, func(t *testing.T) {
			url, w := newWriter(t)
			ctx := pgtest.Soon(t)
			if err := errors.Join(write(t, w, 5), w.Cursor.Check(ctx)); err != nil {
				t.Fatal(err)
			}
			pgtest.Exec(t, url, c.change)
			if err := w.Cursor.Check(ctx); !errors.Is(err, ErrFenced) {
				t.Errorf("reading: %v", err)
			}
			err := write(t, w, 7, copytest.Put("ann", "s", 1))
			if !errors.Is(err, ErrFenced) || pgtest.Query[bool](t, url, `SELECT EXISTS (TABLE users)`) {
				t.Errorf("writing: %v", err)
			}
			if err := w.Cursor.Includes(ctx, pgtest.Connect(t, url), w.Cursor.Position()); (err == nil) != c.includes {
				t.Errorf("reading beside later flushes: %v", err)
			}
		})
	}
}

// A renewal touches no index, unless it passes expires_by.
func TestRenewalsAreHeapOnly(t *testing.T) {
	url, w := newWriter(t)
	ctx, now := pgtest.Soon(t), time.Now().Unix()
	if err := write(t, w, 6, copytest.Listing("s", 1, 10_000, now)...); err != nil {
		t.Fatal(err)
	}
	some, _ := batch.Fold(copytest.Listing("s", 1, 10_000, now+14*86_400)).Puts.Partition(func(i int) bool { return i%50 == 0 })
	var updated, heapOnly int
	err := pgx.BeginFunc(ctx, pgtest.Connect(t, url), func(tx pgx.Tx) error {
		s := w.statement(some)
		if _, err := tx.Exec(ctx, s.SQL, s.Arguments...); err != nil {
			return err
		}
		return tx.QueryRow(ctx, `SELECT n_tup_upd, n_tup_hot_upd FROM pg_stat_xact_user_tables WHERE relname = 'users'`).Scan(&updated, &heapOnly)
	})
	if err != nil || updated != 200 || heapOnly != updated {
		t.Errorf("%d of %d updates are heap-only (%v)", heapOnly, updated, err)
	}
}
