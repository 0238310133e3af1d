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
	// sqlDefaultGrantees are the roles that get privileges on whatever is created beside the cursors, such as those of a public API.
	sqlDefaultGrantees = `
SELECT a.grantee FROM pg_class AS c JOIN pg_default_acl AS d ON d.defaclrole = c.relowner AND d.defaclnamespace IN (0, c.relnamespace), aclexplode(defaclacl) AS a
WHERE c.oid = 'headcount_cursor'::regclass AND d.defaclobjtype IN ('r', 'f')`

	// sqlRolesOfNodes are the roles that connected nodes may act as.
	sqlRolesOfNodes = `
SELECT g.oid FROM pg_stat_activity AS s JOIN pg_roles AS r ON r.oid = s.usesysid, pg_roles AS g, pg_class AS c
WHERE s.datname = current_database() AND s.application_name = 'headcount' AND pg_has_role(r.oid, g.oid, 'MEMBER')
  AND c.oid = 'headcount_cursor'::regclass AND NOT pg_has_role(r.oid, c.relowner, 'USAGE')`

	// sqlHideKeys returns the statements that keep such roles from reading the hash keys, unless nodes are seen to use them. A
	// running node only inserts there. The comment says that this is done, so that a later grant stays. It names the table's
	// OID, because a restored dump has the comment too, and default privileges again.
	sqlHideKeys = `
WITH keys AS (
    SELECT relacl, relowner, done FROM pg_class, format('Secret. Default privileges were revoked from table %s.', oid) AS done
    WHERE oid = to_regclass('headcount_hash_keys') AND pg_has_role(relowner, 'USAGE') AND obj_description(oid, 'pg_class') IS DISTINCT FROM done
)
SELECT DISTINCT format('REVOKE SELECT ON headcount_hash_keys FROM %s', a.grantee::regrole) FROM keys, aclexplode(relacl) AS a
WHERE a.privilege_type = 'SELECT' AND a.grantee NOT IN (0, relowner) AND a.grantee IN (` + sqlDefaultGrantees + ` EXCEPT ` + sqlRolesOfNodes + `)
UNION ALL
SELECT format('COMMENT ON TABLE headcount_hash_keys IS %L', done) FROM keys`

	// sqlCloseFunction returns the statements that leave the function which runs its text to the roles that may move the
	// cursors. Of the default grantees, only the roles from which a login inherits keep the privilege, since they can run SQL
	// anyway. Until a node has been at the database, its role may still be missing: $1 says whether the caller is a node.
	sqlCloseFunction = `
WITH function AS (
    SELECT oid::regprocedure AS name, coalesce(proacl, acldefault('f', proowner)) AS acl, proowner FROM pg_proc
    WHERE oid = to_regprocedure('headcount_one_by_one(text, bytea[], bytea[], bigint[])') AND pg_has_role(proowner, 'USAGE')
      AND has_function_privilege('public', oid, 'EXECUTE') AND NOT has_table_privilege('public', 'headcount_cursor', 'UPDATE')
      AND ($1::boolean OR EXISTS (SELECT FROM headcount_cursor))
), writers AS (
    SELECT a.grantee AS role FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) AS a
    WHERE oid = 'headcount_cursor'::regclass AND a.privilege_type = 'UPDATE'
    UNION SELECT oid FROM pg_roles WHERE rolname = 'pg_write_all_data'
), statements (turn, sql) AS (
    SELECT 1, format('REVOKE ALL ON FUNCTION %s FROM %s', name, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END)
    FROM function, aclexplode(acl) AS a WHERE a.grantee = 0 OR a.grantee <> proowner AND a.grantee IN (` + sqlDefaultGrantees + `)
    UNION
    SELECT 2, format('GRANT EXECUTE ON FUNCTION %s TO %s', name, role::regrole) FROM function, writers
    WHERE role <> proowner AND (role NOT IN (` + sqlDefaultGrantees + ` EXCEPT ` + sqlRolesOfNodes + `) OR EXISTS (
        SELECT FROM pg_roles AS r WHERE r.rolcanlogin AND pg_has_role(r.oid, role, 'USAGE') AND NOT pg_has_role(r.oid, proowner, 'USAGE')))
)
SELECT sql FROM statements ORDER BY turn`
)

// closePrivileges does nothing unless the role owns the tables. It reports its statements.
func (s *Schema) closePrivileges(ctx context.Context, asNode bool, report func(statement string)) error {
	ctx, cancel := context.WithTimeout(ctx, versionMax)
	defer cancel()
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
				report(statement)
			}
		}
		return true, nil
	})
	if err != nil {
		return fmt.Errorf("revoke privileges that only nodes need: %w", err)
	}
	return nil
}
