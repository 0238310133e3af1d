package pgsink

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pgurl"
	"headcount/pgsink/internal/migrate"
)

// sqlHindrance names what would stop the copy. $1 says whether the database has Headcount's tables.
const sqlHindrance = `
SELECT CASE
    WHEN pg_is_in_recovery() OR current_setting('default_transaction_read_only')::boolean
        THEN 'the database is read-only: name the primary in the URL, or add target_session_attrs=read-write'
    WHEN $1 THEN CASE WHEN EXISTS (
        SELECT FROM unnest('{users, headcount_cursor, quarantine}'::text[]) AS name, unnest('{SELECT, INSERT, UPDATE, DELETE}'::text[]) AS privilege
        WHERE has_table_privilege(to_regclass(name), privilege) IS NOT TRUE)
        THEN 'the role may not write to all tables: see "Running with a restricted role" in docs/POSTGRES_SETUP.md' END
    WHEN to_regclass('users') IS NOT NULL
        THEN 'the database has a table users of another application: give Headcount a database of its own'
    WHEN has_schema_privilege(current_schema(), 'CREATE') IS NOT TRUE
        THEN 'the role may not create tables: make it the owner of the database, or run headcount migrate up as one that may'
END`

// Try returns why nodes could not copy to the database at a URL. It changes nothing.
func Try(ctx context.Context, url string) error {
	config, err := parseForMigration(url)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, migrate.VersionTimeout)
	defer cancel()
	conn, err := pgurl.Dial(ctx, config)
	if err != nil {
		return err
	}
	defer pgurl.End(conn.Close)
	return pgurl.Transact(ctx, conn, pgurl.Tx{Snapshot: true}, func(tx pgx.Tx) error {
		version, err := migrate.ReadVersion(ctx, tx)
		if err != nil {
			return err
		} else if version > migrate.Newest {
			return ErrSchemaNewer
		}
		var hindrance *string
		if err := tx.QueryRow(ctx, sqlHindrance, version > 0).Scan(&hindrance); err != nil || hindrance == nil {
			return err
		}
		return errors.New(*hindrance)
	})
}
