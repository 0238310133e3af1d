package migrate

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"

	"headcount/internal/testenv"
	"headcount/internal/testenv/pgtest"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
)

func TestMain(m *testing.M) { os.Exit(pgtest.Run(m)) }

func newSchema(t *testing.T, url string) *Schema {
	return New(database.DB{Pool: pgtest.OpenPool(t, url)}, slog.New(slog.DiscardHandler), 0)
}

func TestAllMigrationsAreEmbedded(t *testing.T) {
	if len(migrations()) != Newest {
		t.Errorf("%d migrations, want %d", len(migrations()), Newest)
	}
	for _, m := range migrations() {
		_, err := fs.Stat(migrationFiles, fmt.Sprintf("migrations/%04d_%s.up.sql", m.version, m.name))
		if err != nil || m.up == "" || m.down == "" {
			t.Errorf("migration %d has another number, or lacks a half (%v)", m.version, err)
		}
	}
}

func TestRowsAreNotCorrectedWithoutTheTrigger(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	s := newSchema(t, url)
	if err := s.Prepare(pgtest.Soon(t)); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, url, `ALTER TABLE users DISABLE TRIGGER USER; INSERT INTO users VALUES ('ann', 's', now())`)
	if err := s.correctRows(pgtest.Soon(t)); !errors.Is(err, errNoTrigger) {
		t.Error(err)
	}
}

func TestTheBuildersLockOutlastsTheIdleLimit(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s, ctx := newSchema(t, pgtest.NewDatabase(t)), pgtest.Soon(t)
	if err := s.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	impatient := pgurl.Tx{Settings: map[string]string{"idle_in_transaction_session_timeout": "5s"}}
	if err := s.db.Transact(ctx, impatient, func(tx pgx.Tx) error { return s.execBeside(ctx, tx, []string{`SELECT pg_sleep(6)`}) }); err != nil {
		t.Error(err)
	}
}

// Whoever builds the index before the update, as docs/UPGRADING.md says, and is cut off, leaves one
// that PostgreSQL does not use.
func TestBrokenIndexIsBuiltAgain(t *testing.T) {
	t.Parallel()
	url := pgtest.NewDatabase(t)
	s := newSchema(t, url)
	if err := s.Apply(pgtest.Soon(t), 0, 3); err != nil {
		t.Fatal(err)
	}
	pgtest.Exec(t, url, `INSERT INTO users (id, segment, expired_segment) VALUES (1, 's', 'epoch'), (2, 's', 'epoch')`)
	if _, err := pgtest.Connect(t, url).Exec(pgtest.Soon(t), `CREATE UNIQUE INDEX CONCURRENTLY users_segment_day ON users (segment)`); err == nil {
		t.Fatal("an index on what is not unique")
	}
	const usable = `SELECT indisvalid AND NOT indisunique FROM pg_index WHERE indexrelid = 'users_segment_day'::regclass`
	if pgtest.Query[bool](t, url, usable) {
		t.Fatal("the index is not broken")
	}
	if err := s.Apply(pgtest.Soon(t), 3, Newest); err != nil {
		t.Fatal(err)
	}
	if !pgtest.Query[bool](t, url, usable) {
		t.Error("the index is still broken")
	}
}
