package pgsink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pgurl"
)

// versionMax bounds connecting and reading the schema's version, which all Runs of a node may
// wait for: a server that is frozen takes connections and never answers.
const versionMax = 30 * time.Second

// ErrSchemaNewer says that a newer version of this program has been at the database.
var ErrSchemaNewer = errors.New("the database's schema is newer than this program: update the program, or migrate down with the newer one")

// migrationLock is the key of the advisory lock, "headcnt" in ASCII: of nodes that start
// together one migrates, the others wait and find it done.
const migrationLock int64 = 0x68656164636e74

const sqlLockSchema = `SELECT pg_advisory_xact_lock($1)`

// MigrateUp brings the database to the newest schema, and the table users to the newest layout, which takes long on a
// large table but does not stop the copy. On a database that has both already it only reads. After an error the steps
// before it stay, and the next call goes on from there.
func MigrateUp(ctx context.Context, url string) error {
	return MigrateUpReporting(ctx, url, func(string) {})
}

// MigrateUpReporting is [MigrateUp], which reports each step of a conversion as it begins, and what subscribers
// of the database now need.
func MigrateUpReporting(ctx context.Context, url string, report func(doing string)) error {
	s, err := Open(url, Options{})
	if err != nil {
		return err
	}
	defer s.Close()
	s.warn = report
	at, err := currentVersion(ctx, s.config)
	if err != nil {
		return err
	}
	if err := s.migrateFrom(ctx, at, versionNewest); err != nil {
		return err
	}
	if at == 0 {
		report = func(string) {} // nothing is converted
	}
	if err := s.convert(ctx, report); err != nil {
		return fmt.Errorf("convert the table users, which stays usable: %w", err)
	}
	return nil
}

// MigrateDown takes back the given number of migrations, at least 1, newest first, and stops
// at an empty schema. Tables go with everything in them. Nodes that still run would bring the
// schema up again: stop them first.
func MigrateDown(ctx context.Context, url string, steps int) error {
	if steps < 1 {
		return fmt.Errorf("migrate down: %d steps: give at least 1", steps)
	}
	config, err := parseForMigration(url)
	if err != nil {
		return err
	}
	return migrating(ctx, config, func(tx pgx.Tx, version int, all []migration) (done bool, err error) {
		if steps == 0 || version == 0 {
			return true, nil
		}
		steps--
		m := all[version-1]
		if err := step(ctx, tx, m.down, `DELETE FROM headcount_schema WHERE version = $1`, m.version); err != nil {
			return false, fmt.Errorf("migrate down from version %d (%s): %w", m.version, m.name, err)
		}
		return false, nil
	})
}

// SchemaVersion returns the database's schema version; 0 for a database without any.
func SchemaVersion(ctx context.Context, url string) (int, error) {
	config, err := parseForMigration(url)
	if err != nil {
		return 0, err
	}
	return currentVersion(ctx, config)
}

func parseForMigration(url string) (*pgx.ConnConfig, error) {
	return pgurl.Configure(url, Options{}.withDefaults().limits())
}

// migrateFrom brings a database that was found at a version to another, or leaves it at a later one.
func (s *Sink) migrateFrom(ctx context.Context, at, to int) error {
	if to <= at && at <= versionNewest {
		return nil
	}
	guard := func(ctx context.Context) error {
		return s.pool.Transact(ctx, pgurl.Tx{}, func(pgx.Tx) error { return nil })
	}
	if err := s.roundTrip(ctx, guard); err != nil && !schemaMissing(err) {
		return err
	}
	return migrating(ctx, s.config, func(tx pgx.Tx, version int, all []migration) (done bool, err error) {
		if version >= to {
			return true, nil
		}
		m := all[version]
		err = s.sparingSubscribers(ctx, tx, func() error {
			return step(ctx, tx, m.up, `INSERT INTO headcount_schema (version, name) VALUES ($1, $2)`, m.version, m.name)
		})
		if tableThere(err) {
			err = fmt.Errorf("%w: it is not Headcount's: give Headcount a database of its own, or rename that table", err)
		}
		if err != nil {
			return false, fmt.Errorf("migrate up to version %d (%s): %w", m.version, m.name, err)
		}
		s.o.Logger.Info("PostgreSQL's schema migrates", "version", m.version, "name", m.name)
		return false, nil
	})
}

// migrating calls do with the version found, in one transaction after the other, until it
// is done. Each holds the lock, which ends with it: so it is in good hands with a pooler
// that gives every transaction another connection.
func migrating(ctx context.Context, config *pgx.ConnConfig, do func(tx pgx.Tx, version int, all []migration) (done bool, err error)) error {
	all, err := migrations()
	if err != nil {
		return err
	}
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
			if version > len(all) {
				return fmt.Errorf("schema version %d, this program knows %d: %w", version, len(all), ErrSchemaNewer)
			}
			done, err = do(tx, version, all)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// currentVersion returns the schema's version. It only reads.
func currentVersion(ctx context.Context, config *pgx.ConnConfig) (version int, _ error) {
	ctx, cancel := context.WithTimeout(ctx, versionMax)
	defer cancel()
	conn, err := pgurl.Dial(ctx, config)
	if err != nil {
		return 0, err
	}
	defer pgurl.End(conn.Close)
	err = pgurl.Transact(ctx, conn, pgurl.Tx{Snapshot: true}, func(tx pgx.Tx) (err error) {
		version, err = readVersion(ctx, tx)
		return err
	})
	return version, err
}

// asker is a connection or a transaction.
type asker interface {
	QueryRow(ctx context.Context, sql string, arguments ...any) pgx.Row
}

func readVersion(ctx context.Context, from asker) (version int, err error) {
	var exists bool
	if err := from.QueryRow(ctx, `SELECT to_regclass('headcount_schema') IS NOT NULL`).Scan(&exists); err != nil {
		return 0, fmt.Errorf("look for the schema version: %w", err)
	}
	if !exists {
		return 0, nil
	}
	if err := from.QueryRow(ctx, `SELECT coalesce(max(version), 0) FROM headcount_schema`).Scan(&version); err != nil {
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

// step is one migration, up or down, and its record. A table's lock is not waited for as
// long as the migration may run, because everybody else queues behind.
func step(ctx context.Context, tx pgx.Tx, migration, record string, arguments ...any) error {
	for _, sql := range []string{`SET LOCAL lock_timeout = '10s'`, sqlVersionTable, migration} {
		if _, err := tx.Exec(ctx, sql); err != nil { // without arguments: many statements at once
			return err
		}
	}
	_, err := tx.Exec(ctx, record, arguments...)
	return err
}
