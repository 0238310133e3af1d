package pgsink

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/pgurl"
)

// The draft of an import is only read once, to be compared with the segment that it replaces. So a flush that has many of its
// members appends them to headcount_drafts, thousands to a row and with no index of their IDs. A draft is those and its rows in users.
//
// Finding a user there takes a scan. So a flush only appends who has left, which counts from then on, and [Sink.scrubDrafts]
// soon removes them.

// chunk is what a flush appends.
type chunk struct {
	title    string // "": all drafts
	ids      []string
	expiries []int64 // nil: they have left
}

const (
	// sqlHasDrafts says whether the table is to be used. Once it has been, a role that lacks a privilege gets an error.
	sqlHasDrafts = `
SELECT coalesce(pg_relation_size(t) > 0 OR current_setting('server_encoding') = 'UTF8'
    AND (SELECT bool_and(has_table_privilege(t, p)) FROM unnest('{SELECT, INSERT, UPDATE, DELETE}'::text[]) AS p), false)
FROM to_regclass('headcount_drafts') AS t`

	// A number has the shard in its lowest bits. The clock keeps it from being used again.
	sqlAppendChunk = `
INSERT INTO headcount_drafts
SELECT greatest((SELECT max(number) / 4096 + 1 FROM headcount_drafts), date_part('epoch', now())::bigint * 1000) * 4096 + $1::integer, $2::text, $3::text[], $4::bigint[]
WHERE $4 IS NOT NULL OR EXISTS (SELECT FROM headcount_drafts WHERE expiries IS NOT NULL AND $2 IN ('', segment))`

	sqlChunked = `(SELECT number, segment, unnest(ids) AS id, unnest(expiries) AS expiry FROM headcount_drafts WHERE expiries IS NOT NULL) AS k`
	sqlHasLeft = `EXISTS (SELECT FROM (SELECT number, segment, unnest(ids) AS id FROM headcount_drafts WHERE expiries IS NULL) AS e
    WHERE e.id = k.id AND e.number > k.number AND e.segment IN ('', k.segment))`

	// sqlDrafted returns the IDs and expiries that the draft $2 has there. An ID may occur several times.
	sqlDrafted = `SELECT id, expiry FROM ` + sqlChunked + ` WHERE segment = $2 AND NOT ` + sqlHasLeft

	// A row that loses all members looks like one of users who have left, and goes with these.
	sqlKeep = `
UPDATE headcount_drafts AS c SET (ids, expiries) = (SELECT array_agg(id), array_agg(expiry) FROM unnest(ids, expiries) AS k (id, expiry) WHERE `

	// sqlScrubIsDue also deletes what an abandoned draft has left, and has expired before $1.
	sqlScrubIsDue = `
WITH expired AS (DELETE FROM headcount_drafts WHERE number < $1::bigint * 1000 * 4096 AND $1 > ALL (expiries))
SELECT EXISTS (SELECT FROM headcount_drafts WHERE expiries IS NULL)`

	sqlScrub = `
WITH done AS (DELETE FROM headcount_drafts WHERE expiries IS NULL)` + sqlKeep + `id <> ALL (found.gone))
FROM (SELECT number, array_agg(id) AS gone FROM ` + sqlChunked + ` WHERE ` + sqlHasLeft + ` GROUP BY number) AS found WHERE c.number = found.number`

	sqlNextChunks = `SELECT number, ids FROM headcount_drafts WHERE segment = $1 AND expiries IS NOT NULL AND number > $2 ORDER BY number LIMIT 32`
	sqlDropChunks = `
WITH whole AS (DELETE FROM headcount_drafts WHERE number = ANY ($1::bigint[]))` + sqlKeep + `id NOT IN (SELECT unnest($3::text[])))
WHERE number = ANY ($2::bigint[])`
)

// byWholeLists has PostgreSQL sort or join millions of IDs in bounded memory, although it takes every array for ten.
var byWholeLists = map[string]string{
	"enable_seqscan": "off", "enable_nestloop": "off", "enable_hashagg": "off", "jit": "off", "work_mem": "64MB",
}

// departures returns the chunks for users whom a flush erases, or deletes from drafts.
func (f folded) departures() (all []chunk) {
	if f.erases.len() > 0 {
		all = append(all, chunk{ids: slices.DeleteFunc(slices.Clone(f.erases.ids), isNoText)})
	}
	left, _ := f.deletes.apartDrafts(1)
	return append(all, left...)
}

func isNoText(name string) bool { return !utf8.ValidString(name) || strings.ContainsRune(name, 0) }

// apartDrafts separates the rows of those drafts that have at least so many.
func (r rows) apartDrafts(least int) (chunks []chunk, others rows) {
	counts, places := make(map[string]int), make(map[string]int)
	for _, title := range r.segments {
		if counts[title]++; counts[title] == least && draft.Is(title) {
			places[title], chunks = len(chunks), append(chunks, chunk{title: title})
		}
	}
	if chunks == nil {
		return nil, r
	}
	others.op = r.op
	for i, id := range r.ids {
		at, isDraft := places[r.segments[i]]
		if !isDraft || isNoText(id) {
			others.take(r, i)
			continue
		}
		if chunks[at].ids = append(chunks[at].ids, id); r.op == fsm.OpPut {
			chunks[at].expiries = append(chunks[at].expiries, r.expiries[i])
		}
	}
	return chunks, others
}

// appending yields the statements that append the chunks of a flush.
func (f flush) appending() iter.Seq[statement] {
	return func(yield func(statement) bool) {
		for _, c := range f.work.chunks {
			for from := 0; from < len(c.ids) && f.hasDrafts; from += pieceRows {
				to, expiries := min(from+pieceRows, len(c.ids)), c.expiries
				if expiries != nil {
					expiries = expiries[from:to]
				}
				if !yield(statement{sqlAppendChunk, []any{int32(f.stream.Shard), c.title, c.ids[from:to], expiries}}) {
					return
				}
			}
		}
	}
}

// dropChunks removes the shard's members of a draft, as a part of a step. A chunk from before a split has those of others too.
func (s *sweep) dropChunks(ctx context.Context, step int, title string) error {
	for after := int64(0); s.hasDrafts.Load() && draft.Is(title); {
		var whole, shared []int64
		var ids, own []string
		before := after
		tx, err := s.beginReading(ctx)
		if err != nil {
			return err
		}
		err = s.sink.forEachRow(ctx, tx, sqlNextChunks, []any{title, before}, []any{&after, &ids}, func() {
			all := len(ids)
			switch ids = slices.DeleteFunc(ids, func(id string) bool { return !s.outbox.Owns(s.entry, []byte(id)) }); {
			case len(ids) == all:
				whole = append(whole, after)
			case len(ids) > 0:
				shared, own = append(shared, after), append(own, ids...)
			}
		})
		if pgurl.End(tx.Rollback); err != nil || after == before {
			return err
		}
		if err := s.write(ctx, step-1, nil, statement{sqlDropChunks, []any{whole, shared, own}}); err != nil {
			return err
		}
	}
	return nil
}

const (
	scrubEvery = 10 * time.Second
	scrubMax   = 30 * time.Minute
	scrubRest  = 9 // it works a tenth of the time at most
)

// scrubDrafts removes the users who have left from the chunks, until ctx ends.
func (s *Sink) scrubDrafts(ctx context.Context, logger *slog.Logger) {
	for took := time.Duration(0); ; {
		if sleep(ctx, min(max(scrubEvery, scrubRest*took), scrubMax)); ctx.Err() != nil {
			return
		}
		began := time.Now()
		if due, err := s.scrubOnce(ctx); due && err != nil && ctx.Err() == nil { // the copy reports an outage
			logger.Warn("erased users are not removed from headcount_drafts yet; they will be", "err", Explain(err))
		}
		took = time.Since(began)
	}
}

// scrubOnce takes one statement, so that no failover keeps a user and loses the note.
func (s *Sink) scrubOnce(ctx context.Context) (due bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, scrubMax)
	defer cancel()
	err = s.pool.Transact(ctx, pgurl.Tx{Unlimited: true, Settings: byWholeLists}, func(tx pgx.Tx) error {
		if has, err := hasDrafts(ctx, tx); !has {
			return err
		}
		err := tx.QueryRow(ctx, sqlScrubIsDue, s.feed.Facts().Now-24*3600).Scan(&due)
		if due {
			_, err = tx.Exec(ctx, sqlScrub)
		}
		return err
	})
	return due, err
}

func hasDrafts(ctx context.Context, tx pgx.Tx) (has bool, err error) {
	err = tx.QueryRow(ctx, sqlHasDrafts).Scan(&has)
	return has, err
}
