package pgsink

import (
	"iter"

	"headcount/fsm"
	"headcount/internal/pglayout"
)

// rows are folded rows of one op, by column, as PostgreSQL takes them. A key occurs
// once: PostgreSQL refuses an upsert that meets a row twice (SQLSTATE 21000).
type rows struct {
	op       fsm.Op
	ids      []string
	segments []string // not for erases
	expiries []int64  // Unix seconds; puts only
	exact    bool     // the puts also make an expiry earlier
}

func (r rows) len() int { return len(r.ids) }

func (r *rows) add(op fsm.Op, id, segment string, expiry int64) {
	if r.op, r.ids = op, append(r.ids, id); op != fsm.OpErase {
		r.segments = append(r.segments, segment)
	}
	if op == fsm.OpPut {
		r.expiries = append(r.expiries, expiry)
	}
}

// take adds one of other rows.
func (r *rows) take(other rows, i int) {
	one := other.part(i, i+1)
	r.ids, r.segments, r.expiries = append(r.ids, one.ids...), append(r.segments, one.segments...), append(r.expiries, one.expiries...)
}

// part returns the rows from index from up to, but not including, index to.
func (r rows) part(from, to int) rows {
	r.ids = r.ids[from:to]
	if r.op != fsm.OpErase {
		r.segments = r.segments[from:to]
	}
	if r.op == fsm.OpPut {
		r.expiries = r.expiries[from:to]
	}
	return r
}

// pieces splits the rows into parts of at most rowsMax.
func (r rows) pieces(rowsMax int) iter.Seq[rows] {
	return func(yield func(rows) bool) {
		for from := 0; from < r.len(); from += rowsMax {
			if !yield(r.part(from, min(from+rowsMax, r.len()))) {
				return
			}
		}
	}
}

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
	renew  string // see [sqlRenewals]; it returns the places of the puts that it has done, from 1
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
		renew: `WITH done AS (UPDATE users AS u` + set + ` FROM ` + sqlRenewals + ` RETURNING excluded.place) SELECT ARRAY(SELECT place::integer FROM done)`,
	}
}

// statement applies the rows to the table users.
func (r rows) statement(p *puts) (sql string, arguments []any) {
	switch r.op {
	case fsm.OpErase:
		return sqlErase, []any{r.ids}
	case fsm.OpDelete:
		return sqlDelete, []any{r.ids, r.segments}
	}
	if sql = p.upsert; r.exact {
		sql = p.set
	}
	return sql, []any{r.ids, r.segments, r.expiries}
}

const (
	sqlCleanupUsers = `DELETE FROM quarantine WHERE id = ANY ($1::bytea[])`

	sqlCleanupKeys = `
DELETE FROM quarantine AS q USING unnest($1::bytea[], $2::bytea[]) AS k (id, segment)
WHERE q.id = k.id AND q.segment = k.segment`
)

// cleanup is the statement that takes out of the quarantine what these rows end: it must
// not be put back later by hand, and an erased user is to leave nothing behind.
func (r rows) cleanup() (sql string, arguments []any, ok bool) {
	switch r.op {
	case fsm.OpErase:
		return sqlCleanupUsers, []any{asBytes(r.ids)}, true
	case fsm.OpDelete:
		return sqlCleanupKeys, []any{asBytes(r.ids), asBytes(r.segments)}, true
	}
	return "", nil, false
}

func asBytes(names []string) [][]byte {
	all := make([][]byte, len(names))
	for i, name := range names {
		all[i] = []byte(name)
	}
	return all
}
