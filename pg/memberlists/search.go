package memberlists

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/pg/pglayout"
)

// section is what one table has about a user. Its columns are the keys of a JSON object, which leaves out those that are NULL.
type section struct{ key, table, sql string }

// sections has every table with user IDs or their hashes. Only headcount_drafts is scanned, as it is after an erasure.
// OFFSET 0 keeps the planner from choosing an index for its order.
var sections = []section{
	{"rows", "users", `
SELECT segment, ` + sqlSeconds("expired_segment") + ` AS "expiredSegment", expired_segment <= now() AS expired, ` + sqlSeconds("updated_at") + ` AS "updatedAt"
FROM (SELECT * FROM users WHERE id = @text OFFSET 0) AS found ORDER BY segment`},

	// The error's text is left out, because a constraint or a trigger may name another user there.
	{"quarantine", "quarantine", `
SELECT ` + sqlSeconds("at") + ` AS time, op, nullif(segment, '') AS segment, expiry AS "expiredSegment", sqlstate
FROM (SELECT * FROM quarantine WHERE id = @bytes OFFSET 0) AS found ORDER BY number`},

	{"events", "headcount_changes", `
SELECT at AS time, segment, CASE WHEN what IN ('entered', 'erased') THEN what ELSE 'left' END AS change,
    CASE WHEN what NOT IN ('entered', 'erased') THEN what END AS reason
FROM (SELECT * FROM headcount_changes WHERE id = @text OFFSET 0) AS found ORDER BY number`},

	{"timers", "headcount_timers", `
SELECT (SELECT segment FROM headcount_watches WHERE number = watch) AS segment, nullif(due, 0) AS due
FROM (SELECT * FROM headcount_timers WHERE id = @text OFFSET 0) AS found ORDER BY 1`},

	{"drafts", "headcount_drafts", `
SELECT nullif(segment, '') AS segment, expiries[place] AS "expiredSegment"
FROM headcount_drafts, unnest(array_positions(ids, @text::text)) AS place ORDER BY number, place`},

	// The note of a lifted suppression has an L after its fingerprint.
	{"suppressions", "headcount_suppressions", `
SELECT CASE WHEN until > '-infinity' THEN ` + sqlSeconds("until") + ` END AS until, nullif(until = '-infinity', false) AS lifted
FROM unnest(@fingerprints::bytea[], @hashes::bytea[]) AS k (fingerprint, hash), LATERAL (
    SELECT until FROM headcount_suppressions WHERE fingerprint IN (k.fingerprint, k.fingerprint || 'L'::bytea) AND user_hash = k.hash OFFSET 0
) AS found ORDER BY found.until`},
}

// sqlSeconds converts a timestamp to Unix seconds, of which the greatest means never.
func sqlSeconds(column string) string {
	return fmt.Sprintf(`floor(greatest(0, least(date_part('epoch', %s), %d)))::bigint`, column, fsm.Never)
}

const (
	// An older schema lacks tables, and a restricted role need not read those that were never used. Any other table is searched,
	// so a missing privilege is an error.
	sqlSearchable = `SELECT name FROM ` + pglayout.SQLTables + ` WHERE has_table_privilege(relation, 'SELECT') OR pg_relation_size(relation) > 0
    OR (SELECT relhassubclass FROM pg_class WHERE oid = relation)`

	// Statistics may be stale, or say that one user has much of a table.
	sqlUseIndexes = `SET LOCAL enable_seqscan = off; SET LOCAL jit = off`

	searchRowsMax = 1000 // of a batch
)

// search writes a [Person], a batch of rows at a time.
type search struct {
	tx     pgx.Tx
	args   pgx.NamedArgs
	tables []string // that are searched

	section int // the one that is being written
	written int // of its rows
}

func newSearch(ctx context.Context, tx pgx.Tx, id []byte) (*search, error) {
	names, err := storable(ctx, tx, [][]byte{id})
	if err != nil {
		return nil, err
	}
	s := &search{tx: tx, args: pgx.NamedArgs{"bytes": bytes.Clone(id), "text": nil}}
	if len(names) > 0 {
		s.args["text"] = names[0]
	}
	rows, _ := tx.Query(ctx, sqlSearchable, pgx.QueryExecModeExec) // the rows have the error too
	if s.tables, err = pgx.CollectRows(rows, pgx.RowTo[string]); err != nil {
		return nil, err
	}
	if slices.Contains(s.tables, "headcount_suppressions") {
		if s.args["fingerprints"], s.args["hashes"], err = hashesOf(ctx, tx, id); err != nil {
			return nil, fmt.Errorf("reading the table headcount_hash_keys: %w", err)
		}
	}
	_, err = tx.Exec(ctx, sqlUseIndexes)
	return s, err
}

// hashesOf hashes an ID with the key of each cluster that has stored suppressions, which may be an earlier one.
func hashesOf(ctx context.Context, tx pgx.Tx, id []byte) (fingerprints, hashes [][]byte, _ error) {
	var fingerprint, key []byte
	rows, _ := tx.Query(ctx, `SELECT fingerprint, hash_key FROM headcount_hash_keys WHERE length(hash_key) = 16`, pgx.QueryExecModeExec)
	_, err := pgx.ForEachRow(rows, []any{&fingerprint, &key}, func() error {
		hash := fsm.HashUser([16]byte(key), id)
		fingerprints, hashes = append(fingerprints, fingerprint), append(hashes, hash[:])
		return nil
	})
	return fingerprints, hashes, err
}

// advance is the [nextBatch] of a search.
func (s *search) advance(ctx context.Context, to *bytes.Buffer) (isLast bool, _ error) {
	current := sections[s.section]
	if s.written == 0 {
		before := ","
		if s.section == 0 {
			before = "{"
		}
		to.WriteString(before + `"` + current.key + `":[`)
	}
	if slices.Contains(s.tables, current.table) {
		fetched, err := s.fetch(ctx, current, to)
		if err != nil {
			return false, fmt.Errorf("reading the table %s: %w", current.table, err)
		} else if fetched == searchRowsMax {
			return false, nil
		}
	}
	to.WriteByte(']')
	if s.section, s.written = s.section+1, 0; s.section < len(sections) {
		return false, nil
	}
	if _, err := s.tx.Exec(ctx, pglayout.SQLRecheckPolicies); err != nil {
		return false, fmt.Errorf("checking row-level security: %w", err)
	}
	to.WriteByte('}')
	return true, nil
}

// fetch writes the next rows of a section. It prepares no statement, so it works through a connection pooler.
func (s *search) fetch(ctx context.Context, of section, to *bytes.Buffer) (fetched int, _ error) {
	cursor := "person_" + of.key
	if s.written == 0 {
		if _, err := s.tx.Exec(ctx, `DECLARE `+cursor+` NO SCROLL CURSOR FOR `+of.sql, pgx.QueryExecModeExec, s.args); err != nil {
			return 0, err
		}
	}
	rows, _ := s.tx.Query(ctx, fmt.Sprintf(`FETCH %d FROM %s`, searchRowsMax, cursor), pgx.QueryExecModeExec) // the rows have the error too
	defer rows.Close()
	for ; rows.Next(); fetched, s.written = fetched+1, s.written+1 {
		if s.written > 0 {
			to.WriteByte(',')
		}
		if err := writeObject(to, rows); err != nil {
			return 0, err
		}
	}
	return fetched, rows.Err()
}

func writeObject(to *bytes.Buffer, row pgx.CollectableRow) error {
	values, err := row.Values()
	if err != nil {
		return err
	}
	to.WriteByte('{')
	before := ""
	for i, value := range values {
		if name, ok := value.([]byte); ok { // the quarantine has names as bytes
			value = string(name)
		}
		if value != nil {
			text, _ := json.Marshal(value) // strings, integers and booleans cannot fail
			to.WriteString(before + `"` + row.FieldDescriptions()[i].Name + `":` + string(text))
			before = ","
		}
	}
	return to.WriteByte('}')
}
