package pglayout

import "headcount/pg/pgurl"

// Transactions begin with row_security off, so a statement fails if a policy might hide rows from it.
// The statements here turn it on where that hides none of Headcount's rows.
const (
	// SQLAllowPolicies turns row_security on if it applies to the role, but its policies allow everything in every table.
	SQLAllowPolicies = sqlAllowIf + `row_security_active(relation)` + sqlUnlessRestricted

	// sqlAllowTriggers also does so where a write may fire the operator's triggers, which may use other tables that have
	// policies. They may be on a partition, or behind a foreign key, which has triggers of its own.
	sqlAllowTriggers = sqlAllowIf + `(row_security_active(relation) OR NOT current_setting('transaction_read_only')::boolean AND (
    (SELECT true FROM pg_trigger WHERE tgrelid = relation AND tgname <> 'zz_expires_by' LIMIT 1)
    OR name = 'users' AND (SELECT relhassubclass FROM pg_class WHERE oid = relation)))` + sqlUnlessRestricted

	sqlAllowIf = `SELECT set_config('row_security', 'on', true), set_config('headcount.policies', 'checked', true)
FROM ` + SQLTables + ` WHERE NOT current_setting('row_security')::boolean AND `
	sqlUnlessRestricted = ` HAVING NOT bool_or(` + sqlIsRestricted + `)`

	sqlIsRestricted = `row_security_active(relation) AND (
    SELECT bool_and(polpermissive) AND bool_or(polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true') FROM pg_policy, unnest(polroles) AS who
    WHERE polrelid = relation AND CASE who WHEN 0 THEN true ELSE pg_has_role(who, 'USAGE') END) IS NOT TRUE`
)

const stateInsufficientPrivilege = "42501"

// SQLRecheckPolicies fails if the policies have become stricter since a [Guard] allowed them. They can change until the
// transaction has used a table, so this belongs after its rows.
var SQLRecheckPolicies = `SELECT ` + pgurl.Raise(stateInsufficientPrivilege, `'row-level security on ' || name || ' now applies to the role'`) + `
FROM ` + SQLTables + ` WHERE current_setting('headcount.policies', true) = 'checked' AND ` + sqlIsRestricted
