package migrate

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// sqlHindrance names what would stop the copy. $1 is the schema's version, $2 says whether a node must migrate
// before it can copy, and $3 is the client_encoding of a new connection.
// The privileges that only watches and large lists need are checked when these are used.
const sqlHindrance = `
WITH tables AS (
    SELECT name, oid, relowner, CASE
        WHEN name IN ('users', 'headcount_cursor', 'quarantine', 'headcount_suppressions') THEN '{SELECT, INSERT, UPDATE, DELETE}'::text[]
        WHEN name IN ('headcount_schema', 'headcount_feed') THEN '{SELECT}'
        WHEN name = 'headcount_hash_keys' THEN '{INSERT}' END AS privileges
    FROM pg_class, ` + pglayout.SQLTables + ` WHERE oid = relation AND greatest(since, 1) <= $1::integer
)
SELECT coalesce(
    (SELECT 'the database is read-only: name the primary in the URL, or add target_session_attrs=read-write'
     WHERE pg_is_in_recovery() OR current_setting('default_transaction_read_only')::boolean),

    (SELECT 'the role lacks ' || min(privilege || ' on ' || name) || ': see docs/POSTGRES.md#running-with-a-restricted-role'
     FROM tables, unnest(privileges) AS privilege WHERE NOT has_table_privilege(oid, privilege)),

    (SELECT 'the role may not execute ' || min(proname::text) || ': see docs/POSTGRES.md#running-with-a-restricted-role'
     FROM pg_proc WHERE proname IN ('headcount_advance', 'headcount_one_by_one')
     AND pg_function_is_visible(oid) AND NOT has_function_privilege(oid, 'EXECUTE')),

    (SELECT 'row-level security on ' || min(name) || ' applies to the role: see docs/POSTGRES.md#row-level-security'
     FROM tables WHERE row_security_active(oid) AND NOT current_setting('row_security')::boolean),

    (SELECT 'the database has a table ' || min(name) || ' of another application: give Headcount a database of its own'
     FROM unnest('{users, quarantine}'::text[]) AS name
     WHERE $1 = 0 AND to_regclass(quote_ident(current_schema()) || '.' || name) IS NOT NULL),

    (SELECT 'the role may not check the names, whose encoding is not UTF8: grant it USAGE ON LANGUAGE plpgsql'
     WHERE current_setting('server_encoding') <> 'SQL_ASCII' AND NOT has_language_privilege('plpgsql', 'USAGE')
     AND coalesce(nullif($3::text, 'SQL_ASCII'), current_setting('server_encoding')) <> 'UTF8'),

    CASE WHEN NOT $2::boolean THEN NULL
    WHEN has_schema_privilege(current_schema(), 'CREATE') IS NOT TRUE
        THEN 'the role may not create tables: make it the owner of the database, or run headcount migrate up as one that may'
    WHEN EXISTS (SELECT FROM tables WHERE NOT pg_has_role(relowner, 'USAGE'))
        THEN 'the schema is incomplete, and the role may not change it: run headcount migrate up as the owner of the tables'
    WHEN NOT has_language_privilege('plpgsql', 'USAGE')
        THEN 'the role may not create functions: grant it USAGE ON LANGUAGE plpgsql, or run headcount migrate up as one that may'
    WHEN EXISTS (SELECT FROM pg_publication WHERE puballtables)
        THEN 'a publication would cover the new tables: see docs/POSTGRES.md#logical-replication'
    END)`

// Try returns nil if nodes could copy to a database, and otherwise the obstacle. It changes nothing.
func Try(ctx context.Context, config *pgx.ConnConfig) error {
	return inspect(ctx, config, func(ctx context.Context, tx pgx.Tx, version int, encoding string) error {
		if version > Newest {
			return ErrNewer
		}
		found := 0
		if version > 0 {
			if err := pgurl.ExecGuard(ctx, tx, pglayout.Guard(nil)); err != nil {
				return err
			}
			if err := tx.QueryRow(ctx, sqlVersions).Scan(nil, &found); err != nil {
				return err
			}
		}
		var hindrance *string
		if err := tx.QueryRow(ctx, sqlHindrance, version, version < max(Released, found), encoding).Scan(&hindrance); err != nil || hindrance == nil {
			return err
		}
		return errors.New(*hindrance)
	})
}
