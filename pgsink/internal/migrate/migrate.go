package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
)

// versionMax bounds connecting and reading the schema's version, which all Runs of a node may
// wait for: a server that is frozen takes connections and never answers.
const versionMax = 30 * time.Second

// ErrNewer means that a newer release has migrated the database to a schema that this program does not know.
var ErrNewer = errors.New("the database's schema is newer than this program: update the program, or migrate down with the newer program")

// migrationLock is the key of the advisory lock, "headcnt" in ASCII: of nodes that start
// together one migrates, the others wait and find it done.
const migrationLock int64 = 0x68656164636e74

const sqlLockSchema = `SELECT pg_advisory_xact_lock($1)`

// Up brings the database to the newest schema and layout, for an operator. It reports steps and warnings.
func (s *Schema) Up(ctx context.Context, report func(doing string)) error {
	s.warn = report
	at, err := Version(ctx, s.db.Config().ConnConfig)
	if err != nil {
		return err
	}
	if err := s.Apply(ctx, at, Newest); err != nil {
		return err
	}
	if at == 0 {
		report = func(string) {} // nothing is converted
	}
	if err := s.closePrivileges(ctx, false, report); err != nil {
		return err
	}
	if err := s.convert(ctx, report); err != nil {
		return fmt.Errorf("convert the table users, which stays usable: %w", err)
	}
	return nil
}

// Apply migrates the database up to the schema version to. at is the version that the caller has found. A database at a later
// version stays as it is, and the error matches [ErrNewer] if this program does not know that version.
func (s *Schema) Apply(ctx context.Context, at, to int) error {
	if to <= at && at <= Newest {
		return nil
	}
	err := s.db.Brief(ctx, pgurl.Tx{}, func(context.Context, pgx.Tx) error { return nil }) // for the pool's guard
	if err != nil && !database.IsSchemaMissing(err) {
		return err
	}
	return migrating(ctx, s.db.Config().ConnConfig, func(tx pgx.Tx, version int) (done bool, err error) {
		if version >= to {
			return true, nil
		}
		m := migrations()[version]
		err = s.sparingSubscribers(ctx, tx, func() error {
			return step(ctx, tx, m.up, `INSERT INTO headcount_schema (version, name) VALUES ($1, $2)`, m.version, m.name)
		})
		if database.IsDuplicateTable(err) {
			err = fmt.Errorf("%w: the existing table is not Headcount's: give Headcount a database of its own, or rename that table", err)
		}
		if err != nil {
			return false, fmt.Errorf("migrate up to version %d (%s): %w", m.version, m.name, err)
		}
		s.logger.Info("applying a schema migration to PostgreSQL", "version", m.version, "name", m.name)
		return false, nil
	})
}

// migrating calls do with the version found, in one transaction after the other, until it
// is done. Each holds the lock, which ends with it: so it is in good hands with a pooler
// that gives every transaction another connection.
func migrating(ctx context.Context, config *pgx.ConnConfig, do func(tx pgx.Tx, version int) (done bool, err error)) error {
	conn, err := pgurl.Dial(ctx, config)
	if err != nil {
		return err
	}
	defer pgurl.End(conn.Close)
	for done := false; !done; {
		err := pgurl.Transact(ctx, conn, pgurl.Tx{}, func(tx pgx.Tx) error {
			// Waiting for another node's migration, and migrating a large table, may take
			// longer than any flush. ctx ends both.
			if _, err := tx.Exec(ctx, `SET LOCAL lock_timeout = 0; SET LOCAL statement_timeout = 0`); err != nil {
				return err
			}
			if _, err := tx.Exec(ctx, sqlLockSchema, migrationLock); err != nil {
				return fmt.Errorf("lock the schema: %w", err)
			}
			version, err := readVersion(ctx, tx)
			if err != nil {
				return err
			}
			if version > Newest {
				return fmt.Errorf("schema version %d, this program knows %d: %w", version, Newest, ErrNewer)
			}
			done, err = do(tx, version)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Version returns the schema's version. It only reads.
func Version(ctx context.Context, config *pgx.ConnConfig) (version int, err error) {
	err = inspect(ctx, config, func(_ context.Context, _ pgx.Tx, found int, _ string) error {
		version = found
		return nil
	})
	return version, err
}

// inspect calls do with a snapshot on a new connection, the schema's version, and the client_encoding that the connection had.
func inspect(ctx context.Context, config *pgx.ConnConfig, do func(ctx context.Context, tx pgx.Tx, version int, encoding string) error) error {
	ctx, cancel := context.WithTimeout(ctx, versionMax)
	defer cancel()
	conn, err := pgurl.Dial(ctx, config)
	if err != nil {
		return err
	}
	defer pgurl.End(conn.Close)
	encoding := conn.PgConn().ParameterStatus("client_encoding") // before the transaction sets its own
	return pgurl.Transact(ctx, conn, pgurl.Tx{Snapshot: true}, func(tx pgx.Tx) error {
		version, err := readVersion(ctx, tx)
		if err != nil {
			return err
		}
		return do(ctx, tx, version, encoding)
	})
}

func readVersion(ctx context.Context, tx pgx.Tx) (version int, err error) {
	var exists bool
	if err := tx.QueryRow(ctx, `SELECT to_regclass('headcount_schema') IS NOT NULL`).Scan(&exists); err != nil {
		return 0, fmt.Errorf("look for the schema version: %w", err)
	}
	if !exists {
		return 0, nil
	}
	if _, err := tx.Exec(ctx, pglayout.SQLAllowPolicies); err != nil {
		return 0, err
	}
	if err := tx.QueryRow(ctx, `SELECT coalesce(max(version), 0) FROM headcount_schema`).Scan(&version); err != nil {
		return 0, fmt.Errorf("read the schema version: %w", err)
	}
	return version, nil
}

const sqlVersionTable = `
CREATE TABLE IF NOT EXISTS headcount_schema (
    version    integer PRIMARY KEY,
    name       text NOT NULL,
    applied_at timestamptz NOT NULL DEFAULT now()
)`

// A table's lock is not waited for as long as a migration may run, because everybody else queues behind.
const sqlLimitLockWait = `SET LOCAL lock_timeout = '10s'`

// step is one migration, up or down, and its record.
func step(ctx context.Context, tx pgx.Tx, migration, record string, arguments ...any) error {
	for _, sql := range []string{sqlLimitLockWait, sqlVersionTable, migration} {
		if _, err := tx.Exec(ctx, sql); err != nil { // without arguments: many statements at once
			return err
		}
	}
	_, err := tx.Exec(ctx, record, arguments...)
	return err
}
