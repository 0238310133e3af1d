package writer

import (
	"headcount/fsm"
	"headcount/pg/pglayout"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
)

// Deletions and puts are separate statements, because one statement cannot delete and insert the same key.
const (
	sqlErase = `DELETE FROM users WHERE id = ANY ($1::text[])`

	sqlDelete = `
DELETE FROM users AS u USING unnest($1::text[], $2::text[]) AS k (id, segment)
WHERE u.id = k.id AND u.segment = k.segment`
)

// puts are the statements that write rows. Seconds up to 2^53 pass through to_timestamp's double precision unchanged;
// that is a thousand times what a timestamptz can hold.
type puts struct {
	insert string // fails if a row exists
	upsert string // the later expiry wins, and a row that stays as it is is not written
	set    string // the new expiry wins
	renew  string // see [sqlRenewals]; it returns the ordinals of the puts that it has done, from 1
}

// plainPuts are right in either layout. But a trigger that sets expires_by costs a quarter of a new row.
var (
	plainPuts     = newPuts("", "", "")
	expiresByPuts = newPuts(", expires_by", ", "+pglayout.First("k.expiry"), `,
    expires_by = CASE WHEN excluded.expired_segment <= u.expires_by THEN u.expires_by ELSE `+pglayout.Next("excluded")+` END`)
)

func newPuts(column, value, assignment string) *puts {
	insert := `
INSERT INTO users AS u (id, segment, expired_segment` + column + `)
SELECT k.id, k.segment, to_timestamp(k.expiry)` + value + `
FROM unnest($1::text[], $2::text[], $3::bigint[]) AS k (id, segment, expiry)`
	set := ` SET expired_segment = excluded.expired_segment, updated_at = now()` + assignment
	upsert := insert + ` ON CONFLICT (id, segment) DO UPDATE` + set
	return &puts{
		insert: insert, upsert: upsert + ` WHERE excluded.expired_segment > u.expired_segment`, set: upsert,
		renew: `WITH done AS (UPDATE users AS u` + set + ` FROM ` + sqlRenewals + ` RETURNING excluded.ordinal) SELECT ARRAY(SELECT ordinal::integer FROM done)`,
	}
}

func (w *Writer) puts() *puts {
	if w.node.Schema.HasExpiresBy() {
		return expiresByPuts
	}
	return plainPuts
}

// statement applies rows to the table users.
func (w *Writer) statement(r batch.Rows) database.Statement {
	switch {
	case r.Op == fsm.OpErase:
		return database.SQL(sqlErase, r.IDs)
	case r.Op == fsm.OpDelete:
		return database.SQL(sqlDelete, r.IDs, r.Segments)
	case r.Exact:
		return database.SQL(w.puts().set, r.IDs, r.Segments, r.Expiries)
	}
	return database.SQL(w.puts().upsert, r.IDs, r.Segments, r.Expiries)
}

const (
	sqlCleanupUsers = `DELETE FROM quarantine WHERE id = ANY ($1::bytea[])`

	sqlCleanupKeys = `
DELETE FROM quarantine AS q USING unnest($1::bytea[], $2::bytea[]) AS k (id, segment)
WHERE q.id = k.id AND q.segment = k.segment`
)

// cleanup is the statement that takes out of the quarantine what these rows end: it must
// not be put back later by hand, and an erased user is to leave nothing behind.
func cleanup(r batch.Rows) (none database.Statement) {
	switch r.Op {
	case fsm.OpErase:
		return database.SQL(sqlCleanupUsers, asBytes(r.IDs))
	case fsm.OpDelete:
		return database.SQL(sqlCleanupKeys, asBytes(r.IDs), asBytes(r.Segments))
	}
	return none
}

func asBytes(names []string) [][]byte {
	all := make([][]byte, len(names))
	for i, name := range names {
		all[i] = []byte(name)
	}
	return all
}
