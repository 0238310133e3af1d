// Package readback reads from PostgreSQL what was copied, for a resync, and the records of what could not be copied.
package readback

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"headcount/fsm"
	"headcount/internal/wait"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pg/resync"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/drafts"
	"headcount/pgsink/internal/migrate"
	"headcount/pgsink/internal/writer"
)

// Reader implements [resync.Database].
type Reader struct {
	DB     database.DB
	Schema *migrate.Schema

	GuardWithoutSeat func() string // for a [resync.Mark] that is a preview
}

// read calls do in a transaction that sees everything up to a mark. Rows are streamed at the pace of their reader, so
// there is no time limit.
func (r Reader) read(ctx context.Context, at resync.Mark, do func(pgx.Tx, pglayout.Copy) error) error {
	kind := pgurl.Tx{Snapshot: true, Unlimited: true, Settings: map[string]string{"jit": "off"}}
	if at.IsPreview {
		kind.Guard = r.GuardWithoutSeat()
	} else if err := r.Schema.Ensure(ctx, migrate.Suppressions); err != nil {
		return err
	}
	err := r.DB.Transact(ctx, kind, func(tx pgx.Tx) error {
		has, err := pglayout.ReadCopy(ctx, tx, at.Incarnation)
		if err != nil {
			return err
		}
		for shard, index := range at.Indexes {
			if has.Progress[uint32(shard)].Done < index {
				return &resync.Behind{Cursors: has.Progress}
			}
		}
		return do(tx, has)
	})
	if database.IsSchemaMissing(err) {
		r.Schema.Forget()
	}
	return database.Explain(err)
}

// stream scans each row of a query into the targets, and then calls visit. After an error, it does not read the rest.
func stream(ctx context.Context, tx pgx.Tx, sql string, arguments, targets []any, visit func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Not prepared: the best plan depends on the size of the segment.
	rows, _ := tx.Query(ctx, sql, append([]any{pgx.QueryExecModeExec}, arguments...)...) // the rows have the error too
	_, err := pgx.ForEachRow(rows, targets, func() error {
		err := visit()
		if err != nil {
			cancel()
		}
		return err
	})
	return err
}

const (
	sqlLiveSegments = `SELECT segment, count(*) FROM users WHERE expired_segment > to_timestamp($1::bigint) GROUP BY segment`

	// Somebody else may have written an expiry that has a fraction or is infinite.
	sqlLiveMembers = `
SELECT segment, id, ceil(date_part('epoch', least(expired_segment, '294276-01-01 UTC')))::bigint
FROM users WHERE segment = ANY ($2::text[]) AND `

	// A scan of the table may find nothing for minutes, which looks like a stall. And with the default memory, the
	// bitmap of a segment on more than 65,000 pages names whole pages, all of whose rows are then read.
	sqlPlanMembers = `SET LOCAL enable_seqscan = off; SET LOCAL enable_nestloop = off; SET LOCAL enable_mergejoin = off; SET LOCAL work_mem = '256MB'`

	sqlLiveSuppressions = `
SELECT user_hash, ceil(date_part('epoch', least(until, '294276-01-01 UTC')))::bigint
FROM headcount_suppressions WHERE until > to_timestamp($1::bigint) AND fingerprint = $2`

	sqlLifted = `
SELECT user_hash, coalesce((SELECT live.until FROM (` + sqlLiveSuppressions + `) AS live (user_hash, until) WHERE live.user_hash = note.user_hash), 0)
FROM headcount_suppressions AS note WHERE fingerprint = $3`

	sqlQuarantined = `SELECT count(*), to_regclass('headcount_suppressions') IS NOT NULL FROM quarantine WHERE op <> 'put' OR expiry > $1::bigint`
	sqlForeign     = `SELECT count(*) FROM headcount_suppressions WHERE until > to_timestamp($1::bigint) AND fingerprint <> $2`

	sqlMayReadKeys = `SELECT has_table_privilege('headcount_hash_keys', 'SELECT')`

	// A row under an incarnation, which is longer than a fingerprint, is from a release that has samples.
	sqlHadOtherKey = `SELECT (bool_or(length(fingerprint) > 8) AND bool_and(hash_key <> $1)) IS TRUE FROM headcount_hash_keys`
)

// Progress implements [resync.Database].
func (r Reader) Progress(ctx context.Context, at resync.Mark) (p pglayout.Progress, err error) {
	err = r.read(ctx, at, func(_ pgx.Tx, has pglayout.Copy) error {
		p = has.Progress
		return nil
	})
	return p, err
}

// Flaws implements [resync.Database].
func (r Reader) Flaws(ctx context.Context, at resync.Mark) (f resync.Flaws, err error) {
	err = r.read(ctx, at, func(tx pgx.Tx, has pglayout.Copy) error {
		f.Gaps, f.GapNotes = int64(len(has.Gaps)), strings.Join(has.Gaps, ",")
		var hasSuppressions bool // a preview does not migrate
		if err := tx.QueryRow(ctx, sqlQuarantined, at.Now).Scan(&f.Quarantined, &hasSuppressions); err != nil || !hasSuppressions {
			return err
		}
		if err := tx.QueryRow(ctx, sqlForeign, at.Now, writer.Fingerprint(at.HashKey)).Scan(&f.Foreign); err != nil {
			return err
		}
		f.OtherSamples, err = hadOtherKey(ctx, tx, at.HashKey)
		return err
	})
	return f, err
}

// hadOtherKey reports whether earlier clusters have had samples, and none of them this hash key. A node's role need not be
// allowed to read the keys.
func hadOtherKey(ctx context.Context, tx pgx.Tx, own [16]byte) (differs bool, _ error) {
	var mayRead bool
	if err := tx.QueryRow(ctx, sqlMayReadKeys).Scan(&mayRead); err != nil || !mayRead {
		return false, err
	}
	err := tx.QueryRow(ctx, sqlHadOtherKey, own[:]).Scan(&differs)
	return differs, err
}

// Count implements [resync.Database].
func (r Reader) Count(ctx context.Context, at resync.Mark, alive func()) (map[string]int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	var pinging sync.WaitGroup
	defer wait.For(&pinging)
	defer cancel()
	pinging.Go(func() {
		wait.Every(ctx, time.Second, func() {
			if r.DB.Ping(ctx) == nil {
				alive()
			}
		})
	})
	segments := make(map[string]int64)
	err := r.read(ctx, at, func(tx pgx.Tx, _ pglayout.Copy) error {
		var title string
		var members int64
		sql := sqlLiveSegments
		if has, err := drafts.Usable(ctx, tx); err != nil {
			return err
		} else if has { // perhaps too many
			sql += ` UNION ALL SELECT segment, cardinality(ids) FROM headcount_drafts WHERE expiries IS NOT NULL AND NOT starts_with(segment, '` + drafts.NotesPrefix + `')`
		}
		return stream(ctx, tx, sql, []any{at.Now}, []any{&title, &members}, func() error {
			segments[title] += members
			return nil
		})
	})
	return segments, err
}

// Suppressions implements [resync.Database].
func (r Reader) Suppressions(ctx context.Context, at resync.Mark, visit func(fsm.UserHash, int64) error) error {
	return r.hashes(ctx, at, sqlLiveSuppressions, []any{at.Now, writer.Fingerprint(at.HashKey)}, visit)
}

// Lifted implements [resync.Database].
func (r Reader) Lifted(ctx context.Context, at resync.Mark, visit func(fsm.UserHash, int64) error) error {
	return r.hashes(ctx, at, sqlLifted, []any{at.Now, writer.Fingerprint(at.HashKey), writer.LiftFingerprint(at.HashKey)}, visit)
}

func (r Reader) hashes(ctx context.Context, at resync.Mark, sql string, arguments []any, visit func(fsm.UserHash, int64) error) error {
	return r.read(ctx, at, func(tx pgx.Tx, _ pglayout.Copy) error {
		var hash []byte
		var until int64
		return stream(ctx, tx, sql, arguments, []any{&hash, &until}, func() error {
			user, ok := fsm.ParseUserHash(hash)
			if !ok {
				return fmt.Errorf(`headcount_suppressions has the user_hash '\x%x', which Headcount has not written: delete that row`, hash)
			}
			return visit(user, until)
		})
	})
}

// Members implements [resync.Database].
func (r Reader) Members(ctx context.Context, at resync.Mark, titles []string, visit func(title, id []byte, expiry int64) error) error {
	return r.read(ctx, at, func(tx pgx.Tx, _ pglayout.Copy) error {
		if _, err := tx.Exec(ctx, sqlPlanMembers); err != nil {
			return err
		}
		table, err := pglayout.Read(ctx, tx)
		if err != nil {
			return err
		}
		sql := sqlLiveMembers + table.Unexpired(`to_timestamp($1::bigint)`)
		var title, id pgtype.DriverBytes
		var expiry int64
		return stream(ctx, tx, sql, []any{at.Now, titles}, []any{&title, &id, &expiry}, func() error { return visit(title, id, expiry) })
	})
}

// ForgetGaps implements [resync.Database].
func (r Reader) ForgetGaps(ctx context.Context, notes string) error {
	return database.Explain(r.DB.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) error {
		_, err := pglayout.CloseGaps(ctx, tx, strings.Split(notes, ","))
		return err
	}))
}

const (
	// Older disks may be from before a split. The cursor of a shard that is younger than the mark would be the latest.
	sqlDropLostShards = `
DELETE FROM headcount_cursor WHERE incarnation = $1 AND shard >= $2
AND updated_at < (SELECT min(updated_at) FROM headcount_cursor WHERE incarnation = $1 AND shard BETWEEN 0 AND $2 - 1)`

	sqlDropLostNotes = `
DELETE FROM headcount_drafts WHERE starts_with(segment, $2) AND NOT EXISTS (
    SELECT FROM headcount_cursor WHERE incarnation = $1 AND index < 0 AND segment = $2 || shard)`
)

// dropLost deletes what is left of the shards and the jobs that the cluster does not have.
func dropLost(ctx context.Context, tx pgx.Tx, at resync.Mark) error {
	if _, err := tx.Exec(ctx, sqlDropLostShards, at.Incarnation, int32(len(at.Indexes))); err != nil {
		return err
	}
	if has, err := drafts.Usable(ctx, tx); !has {
		return err
	}
	_, err := tx.Exec(ctx, sqlDropLostNotes, at.Incarnation, drafts.NotesPrefix)
	return err
}

// NoteResync implements [resync.Database].
func (r Reader) NoteResync(ctx context.Context, at resync.Mark) error {
	return r.read(ctx, at, func(pgx.Tx, pglayout.Copy) error { // that is, while it still has the mark
		return r.DB.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) (err error) {
			for shard := 0; shard < len(at.Indexes) && err == nil; shard++ {
				_, err = tx.Exec(ctx, pglayout.SQLNoteResync, at.Incarnation, int32(shard), int64(at.Indexes[shard]))
			}
			if err != nil {
				return err
			}
			return dropLost(ctx, tx, at)
		})
	})
}
