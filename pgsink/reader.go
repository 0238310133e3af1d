package pgsink

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/pglayout"
	"headcount/internal/pgurl"
	"headcount/internal/resync"
	"headcount/internal/wait"
)

// Database returns the Sink's database for reading back what was copied to it.
func (s *Sink) Database() resync.Database { return reader{s} }

type reader struct{ *Sink }

// read calls do in a transaction that sees everything up to a mark. Rows are streamed at the pace of their reader, so
// there is no time limit.
func (r reader) read(ctx context.Context, at resync.Mark, do func(pgx.Tx, pglayout.Copy) error) error {
	if err := r.ensureMigrated(ctx, versionSuppressions); err != nil {
		return err
	}
	err := r.pool.Transact(ctx, pgurl.Tx{Snapshot: true, Unlimited: true, Settings: map[string]string{"jit": "off"}}, func(tx pgx.Tx) error {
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
	if schemaMissing(err) {
		r.schema.forget()
	}
	return Explain(err)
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
SELECT id, ceil(date_part('epoch', least(expired_segment, '294276-01-01 UTC')))::bigint
FROM users WHERE segment = $2 AND `

	// A scan of the table may find nothing for minutes, which looks like a stall. And with the default memory, the
	// bitmap of a segment on more than 65,000 pages names whole pages, all of whose rows are then read.
	sqlPlanMembers = `SET LOCAL enable_seqscan = off; SET LOCAL enable_nestloop = off; SET LOCAL work_mem = '256MB'`

	sqlLiveSuppressions = `
SELECT user_hash, ceil(date_part('epoch', least(until, '294276-01-01 UTC')))::bigint
FROM headcount_suppressions WHERE until > to_timestamp($1::bigint) AND fingerprint = $2`

	sqlFlaws = `
SELECT (SELECT count(*) FROM headcount_suppressions WHERE until > to_timestamp($1::bigint) AND fingerprint <> $2),
       (SELECT count(*) FROM quarantine WHERE op <> 'put' OR expiry > $1::bigint)`
)

// Flaws implements [resync.Database].
func (r reader) Flaws(ctx context.Context, at resync.Mark) (f resync.Flaws, err error) {
	err = r.read(ctx, at, func(tx pgx.Tx, has pglayout.Copy) error {
		f.Gaps, f.GapNotes = int64(len(has.Gaps)), strings.Join(has.Gaps, ",")
		return tx.QueryRow(ctx, sqlFlaws, at.Now, fingerprintOf(at.HashKey)).Scan(&f.Foreign, &f.Quarantined)
	})
	return f, err
}

// Count implements [resync.Database].
func (r reader) Count(ctx context.Context, at resync.Mark, alive func()) (map[string]int64, error) {
	ctx, cancel := context.WithCancel(ctx)
	var pinging sync.WaitGroup
	defer wait.For(&pinging)
	defer cancel()
	pinging.Go(func() {
		wait.Every(ctx, time.Second, func() {
			if r.pool.Ping(ctx) == nil {
				alive()
			}
		})
	})
	segments := make(map[string]int64)
	err := r.read(ctx, at, func(tx pgx.Tx, _ pglayout.Copy) error {
		var title string
		var members int64
		sql := sqlLiveSegments
		if has, err := hasDrafts(ctx, tx); err != nil {
			return err
		} else if has { // perhaps too many
			sql += ` UNION ALL SELECT segment, cardinality(ids) FROM headcount_drafts WHERE expiries IS NOT NULL`
		}
		return stream(ctx, tx, sql, []any{at.Now}, []any{&title, &members}, func() error {
			segments[title] += members
			return nil
		})
	})
	return segments, err
}

// Suppressions implements [resync.Database].
func (r reader) Suppressions(ctx context.Context, at resync.Mark, visit func(fsm.UserHash, int64) error) error {
	return r.read(ctx, at, func(tx pgx.Tx, _ pglayout.Copy) error {
		var hash []byte
		var until int64
		return stream(ctx, tx, sqlLiveSuppressions, []any{at.Now, fingerprintOf(at.HashKey)}, []any{&hash, &until}, func() error {
			user, ok := fsm.ParseUserHash(hash)
			if !ok {
				return fmt.Errorf(`headcount_suppressions has the user_hash '\x%x', which Headcount has not written: delete that row`, hash)
			}
			return visit(user, until)
		})
	})
}

// Members implements [resync.Database].
func (r reader) Members(ctx context.Context, at resync.Mark, title string, visit func([]byte, int64) error) error {
	return r.read(ctx, at, func(tx pgx.Tx, _ pglayout.Copy) error {
		if _, err := tx.Exec(ctx, sqlPlanMembers); err != nil {
			return err
		}
		table, err := pglayout.Read(ctx, tx)
		if err != nil {
			return err
		}
		sql := sqlLiveMembers + table.Unexpired(`to_timestamp($1::bigint)`)
		if has, err := hasDrafts(ctx, tx); err != nil {
			return err
		} else if has && draft.Is(title) {
			sql += ` UNION ALL ` + sqlDrafted + ` AND expiry > $1::bigint`
		}
		var id pgtype.DriverBytes
		var expiry int64
		return stream(ctx, tx, sql, []any{at.Now, title}, []any{&id, &expiry}, func() error { return visit(id, expiry) })
	})
}

// ForgetGaps implements [resync.Database].
func (r reader) ForgetGaps(ctx context.Context, notes string) error {
	return Explain(r.pool.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) error {
		_, err := pglayout.CloseGaps(ctx, tx, strings.Split(notes, ","))
		return err
	}))
}

// Remains is what a database tells of a cluster whose nodes and backups are lost.
type Remains struct {
	Incarnation  string   // of the cluster that has copied last
	HashKey      [16]byte // under which the most users are suppressed; zero if none is
	Suppressions int64    // how many those are
}

const sqlCommonestKey = `
SELECT hash_key, count(*) FROM headcount_hash_keys JOIN headcount_suppressions USING (fingerprint)
WHERE until > now() AND length(hash_key) = 16 GROUP BY hash_key ORDER BY count(*) DESC, hash_key LIMIT 1`

// ReadRemains returns those in the database at a URL. It changes nothing.
func ReadRemains(ctx context.Context, url string) (r Remains, err error) {
	config, err := parseForMigration(url)
	if err != nil {
		return r, err
	}
	conn, err := pgurl.Dial(ctx, config)
	if err != nil {
		return r, err
	}
	defer pgurl.End(conn.Close)
	tx, err := conn.BeginTx(ctx, pgurl.Of(conn).Begin(pgurl.Tx{Snapshot: true}))
	if err != nil {
		return r, fmt.Errorf("read the cursors: %w", err)
	}
	defer pgurl.End(tx.Rollback)
	if r.Incarnation, err = pglayout.LastIncarnation(ctx, tx); err == nil && r.Incarnation == "" || schemaMissing(err) {
		return r, errors.New("no cluster has copied to this database: check the URL. To count the rows of another table, start the nodes and run headcount import")
	} else if err != nil {
		return r, fmt.Errorf("read the cursors: %w", err)
	}
	var key []byte
	err = tx.QueryRow(ctx, sqlCommonestKey).Scan(&key, &r.Suppressions)
	if err != nil && !errors.Is(err, pgx.ErrNoRows) && !schemaMissing(err) {
		return r, fmt.Errorf("read the hash key: %w", err)
	}
	copy(r.HashKey[:], key)
	return r, nil
}
