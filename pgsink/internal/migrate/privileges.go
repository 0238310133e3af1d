package migrate

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The migrations leave two things open that no later migration can close, because older nodes refuse a newer schema. So the
// owner of the tables closes each once, whatever the schema's version.

const (
	// sqlDefaultGrantees are the roles that get privileges on whatever is created, such as those of a public API.
	sqlDefaultGrantees = `SELECT a.grantee FROM pg_default_acl, aclexplode(defaclacl) AS a`

	// sqlHideKeys returns the statements that keep such roles from reading the hash keys, unless nodes are seen to use them. A
	// node only inserts there. The comment says that this is done, so that a later grant stays.
	sqlHideKeys = `
WITH keys AS (
    SELECT oid, relacl, relowner FROM pg_class
    WHERE oid = to_regclass('headcount_hash_keys') AND pg_has_role(relowner, 'USAGE') AND obj_description(oid, 'pg_class') IS NULL
)
SELECT DISTINCT format('REVOKE SELECT ON headcount_hash_keys FROM %s', a.grantee::regrole) FROM keys, aclexplode(relacl) AS a
WHERE a.privilege_type = 'SELECT' AND a.grantee NOT IN (0, relowner) AND a.grantee IN (` + sqlDefaultGrantees + `)
  AND NOT EXISTS (
    SELECT FROM pg_stat_activity AS s JOIN pg_roles AS r ON r.oid = s.usesysid
    WHERE s.datname = current_database() AND s.application_name = 'headcount' AND NOT r.rolsuper AND pg_has_role(r.oid, a.grantee, 'USAGE'))
UNION ALL
SELECT 'COMMENT ON TABLE headcount_hash_keys IS $$Secret. Default privileges do not apply here.$$' FROM keys`

	// sqlCloseFunction returns the statements that leave the function which runs its text to those who may move the cursors, and
	// have SQL anyway or were given that by name. Until a node has been at the database, its role may still be missing: $1 says
	// whether the caller is one.
	sqlCloseFunction = `
WITH function AS (
    SELECT oid::regprocedure AS name, coalesce(proacl, acldefault('f', proowner)) AS acl, proowner FROM pg_proc
    WHERE oid = to_regprocedure('headcount_one_by_one(text, bytea[], bytea[], bigint[])') AND pg_has_role(proowner, 'USAGE')
      AND has_function_privilege('public', oid, 'EXECUTE') AND ($1::boolean OR EXISTS (SELECT FROM headcount_cursor))
), statements (turn, sql) AS (
    SELECT 1, format('REVOKE ALL ON FUNCTION %s FROM %s', name, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END)
    FROM function, aclexplode(acl) AS a WHERE a.grantee = 0 OR a.grantee <> proowner AND a.grantee IN (` + sqlDefaultGrantees + `)
    UNION
    SELECT 2, format('GRANT EXECUTE ON FUNCTION %s TO %I', name, r.rolname) FROM function, pg_roles AS r
    WHERE NOT r.rolsuper AND r.oid <> proowner AND has_table_privilege(r.oid, 'headcount_cursor', 'UPDATE') AND (r.rolcanlogin OR r.oid IN (
        SELECT a.grantee FROM pg_class, aclexplode(relacl) AS a WHERE oid = 'headcount_cursor'::regclass EXCEPT ` + sqlDefaultGrantees + `))
)
SELECT sql FROM statements ORDER BY turn`
)

// closePrivileges does nothing unless the role owns the tables. It logs its statements.
func (s *Schema) closePrivileges(ctx context.Context, asNode bool) error {
	err := migrating(ctx, s.db.Config().ConnConfig, func(tx pgx.Tx, version int) (done bool, _ error) {
		if version < Released {
			return true, nil
		}
		for sql, arguments := range map[string][]any{sqlHideKeys: nil, sqlCloseFunction: {asNode}} {
			rows, _ := tx.Query(ctx, sql, append([]any{pgx.QueryExecModeExec}, arguments...)...) // the rows have the error too
			statements, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err != nil {
				return false, err
			}
			if _, err := tx.Exec(ctx, strings.Join(statements, ";")); err != nil {
				return false, err
			}
			for _, statement := range statements {
				s.logger.Info("PostgreSQL's privileges are narrowed", "statement", statement)
			}
		}
		return true, nil
	})
	if err != nil {
		return fmt.Errorf("take away privileges that only nodes need: %w", err)
	}
	return nil
}
