// Package drafts has the statements for the table headcount_drafts.
//
// The draft of an import is read only once, to be compared with the segment that it replaces. So flushes append the members of
// a large draft to that table in chunks, without an index of their IDs. A draft is its chunks and its rows in users.
//
// Finding a user there takes a scan. So a flush only appends a note of the users who have left, which takes effect at once,
// and [Scrub] soon removes those users from the chunks.
package drafts

import (
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
)

// NotesPrefix begins the titles of the rows that are no chunks, but notes of erasures: see writer.Erasures. No segment has such a title.
const NotesPrefix = "\terased "

const (
	// SQLUsable says whether the table is to be used. Once it has been, a role that lacks a privilege gets an error.
	SQLUsable = `
SELECT coalesce(pg_relation_size(t) > 0 OR current_setting('server_encoding') = 'UTF8'
    AND (SELECT bool_and(has_table_privilege(t, p)) FROM unnest('{SELECT, INSERT, UPDATE, DELETE}'::text[]) AS p), false)
FROM to_regclass('headcount_drafts') AS t`

	// SQLInsert takes a shard, a title, IDs and expiries.
	// A number has the shard in its lowest bits. The clock keeps it from being used again.
	SQLInsert = `
INSERT INTO headcount_drafts
SELECT greatest((SELECT max(number) / 4096 + 1 FROM headcount_drafts), date_part('epoch', now())::bigint * 1000) * 4096 + $1::integer, $2::text, $3::text[], $4::bigint[]`

	// SQLAppend is like SQLInsert, but notes users who have left only if there are chunks of members.
	SQLAppend = SQLInsert + `
WHERE $4 IS NOT NULL OR EXISTS (SELECT FROM headcount_drafts WHERE expiries IS NOT NULL AND $2 IN ('', segment))`

	sqlChunked = `(SELECT number, segment, unnest(ids) AS id, unnest(expiries) AS expiry FROM headcount_drafts WHERE expiries IS NOT NULL) AS k`
	sqlHasLeft = `EXISTS (SELECT FROM (SELECT number, segment, unnest(ids) AS id FROM headcount_drafts WHERE expiries IS NULL) AS e
    WHERE e.id = k.id AND e.number > k.number AND e.segment IN ('', k.segment))`

	// A row that loses all members looks like a note of users who have left, and is deleted with those notes.
	sqlKeep = `
UPDATE headcount_drafts AS c SET (ids, expiries) = (SELECT array_agg(id), array_agg(expiry) FROM unnest(ids, expiries) AS k (id, expiry) WHERE `

	// sqlScrubIsDue also deletes what an abandoned draft has left, and has expired before $1.
	sqlScrubIsDue = `
WITH expired AS (DELETE FROM headcount_drafts WHERE number < $1::bigint * 1000 * 4096 AND $1 > ALL (expiries))
SELECT EXISTS (SELECT FROM headcount_drafts WHERE expiries IS NULL)`

	// sqlScrub first looks each ID up in a hash table, so that no plan needs room for all of them.
	sqlScrub = `
WITH done AS (DELETE FROM headcount_drafts WHERE expiries IS NULL)` + sqlKeep + `id <> ALL (found.gone))
FROM (SELECT number, array_agg(id) AS gone FROM ` + sqlChunked + `
    WHERE (id IN (SELECT unnest(ids) FROM headcount_drafts WHERE expiries IS NULL)) IS TRUE AND ` + sqlHasLeft + ` GROUP BY number
) AS found WHERE c.number = found.number`

	// SQLChunks returns the chunks of the draft $1. A chunk without expiries lists users who have left.
	SQLChunks = `SELECT number, ids, expiries FROM headcount_drafts WHERE segment IN ('', $1)`

	// SQLIDs returns the IDs in a chunk.
	SQLIDs = `SELECT ids FROM headcount_drafts WHERE number = $1`

	// SQLRemove takes IDs out of a chunk.
	SQLRemove = sqlKeep + `id NOT IN (SELECT unnest($2::text[]))) WHERE number = $1`

	// SQLDrop deletes chunks.
	SQLDrop = `DELETE FROM headcount_drafts WHERE number = ANY ($1::bigint[])`
)

// Usable reports whether the table headcount_drafts is to be used: see [SQLUsable].
func Usable(ctx context.Context, tx pgx.Tx) (usable bool, err error) {
	err = tx.QueryRow(ctx, SQLUsable).Scan(&usable)
	return usable, err
}

const scrubMax = 30 * time.Minute

// Scrub removes the users who have left from the chunks. That takes one statement, so that no failover keeps a user and
// loses the note. now is the cluster's time.
func Scrub(ctx context.Context, db database.DB, now int64) error {
	ctx, cancel := context.WithTimeout(ctx, scrubMax)
	defer cancel()
	return db.Transact(ctx, pgurl.Tx{Settings: database.WholeLists}, func(tx pgx.Tx) error {
		if usable, err := Usable(ctx, tx); !usable {
			return err
		}
		var due bool
		if err := tx.QueryRow(ctx, sqlScrubIsDue, now-24*3600).Scan(&due); !due {
			return err
		}
		_, err := tx.Exec(ctx, sqlScrub)
		return err
	})
}

// Sizes counts the rows of recent drafts over all shards that a node leads. Any goroutine may use it.
type Sizes struct {
	mu   sync.Mutex
	rows map[string]int
}

const (
	sizesMax    = 1000
	keptRowsMin = 1000
)

// Add counts rows of a draft, and returns its total.
func (s *Sizes) Add(title string, rows int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.rows) >= sizesMax { // later writes give an upload many small drafts beside the one that it fills
		maps.DeleteFunc(s.rows, func(_ string, rows int) bool { return rows < keptRowsMin })
	}
	if s.rows == nil || len(s.rows) >= sizesMax {
		s.rows = make(map[string]int)
	}
	s.rows[strings.Clone(title)] += rows
	return s.rows[title]
}
