package migrate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/wait"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/retry"
)

// A table of an earlier release gets the present layout in four steps. The catalog says which are done, so whoever
// comes next goes on after a failure, and two may work at once.
//
//	1  add the column and its trigger     locks the table for a moment
//	2  correct the rows that need it      short transactions beside the flushes
//	3  build the index, concurrently      one builder at a time
//	4  drop the old index                 locks the table for a moment; from now on, readers trust the column

// briefLock is for the steps that lock the table. Flushes queue behind them, and give up after ten seconds.
var briefLock = pgurl.Tx{Settings: map[string]string{"lock_timeout": "8s"}}

// sqlLeaves has the tables that hold the rows: users, or the partitions that its owner has made.
const sqlLeaves = `
(SELECT oid::regclass AS leaf, relname, relpages, reloptions FROM pg_class
 WHERE relkind = 'r' AND (oid = 'users'::regclass OR oid IN (SELECT relid FROM pg_partition_tree('users')))) AS leaves`

// sqlAddColumn writes no row: all get the same value from the catalog. It takes the value that is right for most of a sample,
// whether these are live or have expired.
var sqlAddColumn = `
DO $$ DECLARE commonest timestamptz; BEGIN
    WITH sample AS MATERIALIZED (
        SELECT expired_segment FROM users TABLESAMPLE SYSTEM ((SELECT 100.0 / greatest(1, sum(relpages) / 1000) FROM ` + sqlLeaves + `))
    )
    SELECT candidate INTO commonest
    FROM (SELECT '-infinity' UNION ALL SELECT now() + i * interval '1 week' FROM generate_series(1, 14) AS i) AS c (candidate)
    ORDER BY (SELECT count(*) FROM (SELECT *, candidate AS expires_by FROM sample) AS r WHERE ` + pglayout.Right("r") + `) DESC, candidate;

    EXECUTE format('ALTER TABLE users ADD expires_by timestamptz NOT NULL DEFAULT %L', commonest);
    ALTER TABLE users ALTER expires_by SET DEFAULT 'infinity';
END $$`

// sqlAddTrigger also leaves room on new pages for the new versions of their rows. Triggers fire in the order of their
// names, and this one must see what the user's have made of the expiry.
var sqlAddTrigger = `
DO $$ DECLARE part regclass; BEGIN
    FOR part IN SELECT leaf FROM ` + sqlLeaves + ` WHERE coalesce(reloptions::text, '') NOT LIKE '%fillfactor=%' LOOP
        EXECUTE format('ALTER TABLE %s SET (fillfactor = 85)', part);
    END LOOP;
END $$;
CREATE OR REPLACE FUNCTION headcount_expires_by() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.expires_by := NEW.expired_segment;
    IF NEW.expired_segment BETWEEN 'epoch' AND '9999-01-01 UTC' THEN
        NEW.expires_by := ` + pglayout.Next("NEW") + `;
    END IF;
    RETURN NEW;
END $$;
DROP TRIGGER IF EXISTS zz_expires_by ON users;
CREATE TRIGGER zz_expires_by BEFORE INSERT OR UPDATE ON users FOR EACH ROW
WHEN (NOT ` + pglayout.Close("NEW") + `) EXECUTE FUNCTION headcount_expires_by()`

const (
	sqlIsEmpty = `SELECT coalesce(sum(pg_relation_size(leaf)), 0) = 0 FROM ` + sqlLeaves

	// sqlMayBuild takes the builders' lock. A build goes on without it when its client is killed. Nobody may wait in a
	// statement, because the build would wait for that statement's snapshot.
	sqlMayBuild     = `SELECT pg_try_advisory_xact_lock($1) AND ` + sqlNobodyBuilds
	sqlNobodyBuilds = `NOT EXISTS (SELECT FROM pg_stat_progress_create_index WHERE datname = current_database())`

	// sqlBuilds returns the statements that are left. A build that was cut off has left an index of no use.
	sqlBuilds = `
SELECT ARRAY(SELECT sql FROM ` + sqlLeaves + `
LEFT JOIN (pg_index JOIN pg_class AS c ON c.oid = indexrelid) ON indrelid = leaf AND c.relname = leaves.relname || '_segment_expires_by',
unnest(ARRAY['DROP INDEX CONCURRENTLY IF EXISTS ' || indexrelid::regclass,
    format('CREATE INDEX CONCURRENTLY IF NOT EXISTS %I ON %s (segment, expires_by)', leaves.relname || '_segment_expires_by', leaf)])
    WITH ORDINALITY AS steps (sql, step)
WHERE indisvalid IS NOT TRUE AND sql IS NOT NULL ORDER BY leaf, step)`

	// sqlSwapIndexes builds nothing unless the table is empty: an index of a partitioned table adopts those of its parts.
	// The strongest lock comes first.
	sqlSwapIndexes = `DROP INDEX IF EXISTS ` + pglayout.OldIndex + `;
CREATE INDEX IF NOT EXISTS ` + pglayout.Index + ` ON users (segment, expires_by);
ALTER TABLE users ENABLE ALWAYS TRIGGER zz_expires_by`
)

// ReadLayout reads the layout of the table users, and updates [Schema.HasExpiresBy], which tells flushes whether to set that
// column.
func (s *Schema) ReadLayout(ctx context.Context) (pglayout.State, error) {
	return s.ReadLayoutFrom(ctx, s.db)
}

// ReadLayoutFrom is ReadLayout on other connections.
func (s *Schema) ReadLayoutFrom(ctx context.Context, db database.DB) (state pglayout.State, err error) {
	err = db.Brief(ctx, pgurl.Tx{Snapshot: true}, func(ctx context.Context, tx pgx.Tx) error {
		state, err = pglayout.Read(ctx, tx)
		return err
	})
	if err == nil {
		s.expiresBy.Store(state.Column)
	}
	return state, err
}

// convert does the steps that are left. On a table that needs no step, it only reads.
func (s *Schema) convert(ctx context.Context, report func(doing string)) error {
	for _, step := range []struct {
		doing  string
		needed func(pglayout.State) bool
		do     func(context.Context) error
	}{
		{"adding the column expires_by and its trigger", func(l pglayout.State) bool { return !l.Trigger }, s.addColumn},
		{"setting expires_by in the rows", func(l pglayout.State) bool { return !l.Checked }, s.correctRows},
		{"building the index " + pglayout.Index, func(l pglayout.State) bool { return !l.Indexed }, s.buildIndex},
		{"switching to the new index", func(l pglayout.State) bool { return !l.Done() }, s.swapIndexes},
	} {
		state, err := s.ReadLayout(ctx)
		if err == nil && step.needed(state) {
			report(step.doing)
			err = step.do(ctx)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", step.doing, err)
		}
	}
	_, err := s.ReadLayout(ctx)
	return err
}

// addColumn does all steps at once if the table is empty.
func (s *Schema) addColumn(ctx context.Context) error {
	return s.changeTable(ctx, func(tx pgx.Tx, state pglayout.State) (err error) {
		if !state.Column {
			err = s.sparingSubscribers(ctx, tx, func() error {
				_, err := tx.Exec(ctx, sqlAddColumn)
				return err
			})
		}
		if state.Trigger || err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, sqlAddTrigger); err != nil {
			return err
		}
		var empty bool
		if err := tx.QueryRow(ctx, sqlIsEmpty, pgx.QueryExecModeExec).Scan(&empty); err != nil || !empty {
			return err
		}
		_, err = tx.Exec(ctx, sqlSwapIndexes)
		return err
	})
}

var (
	errNoTrigger = errors.New("the trigger zz_expires_by was disabled meanwhile")
	errNoIndex   = errors.New("the index " + pglayout.Index + " was not built: if another table has an index of that name, drop or rename it")
)

func (s *Schema) swapIndexes(ctx context.Context) error {
	return s.changeTable(ctx, func(tx pgx.Tx, state pglayout.State) error {
		var left []string
		switch err := tx.QueryRow(ctx, sqlBuilds, pgx.QueryExecModeExec).Scan(&left); {
		case err != nil:
			return err
		case len(left) > 0 && !state.Indexed:
			return errNoIndex
		case !state.Trigger:
			return errNoTrigger
		}
		if _, err := tx.Exec(ctx, sqlSwapIndexes); err != nil {
			return err
		}
		if state, err := pglayout.Read(ctx, tx); err != nil || state.Done() {
			return err
		}
		return errNoIndex
	})
}

// changeTable calls do under the lock of the migrations.
func (s *Schema) changeTable(ctx context.Context, do func(pgx.Tx, pglayout.State) error) error {
	return s.db.Transact(ctx, briefLock, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, sqlLockSchema, migrationLock); err != nil {
			return err
		}
		state, err := pglayout.Read(ctx, tx)
		if err != nil {
			return err
		}
		return do(tx, state)
	})
}

// correctRows returns once no row is wrong. The trigger computes the values.
func (s *Schema) correctRows(ctx context.Context) error {
	wrong := `NOT ` + pglayout.Right("users")
	sql := `WITH updated AS (UPDATE users SET expires_by = DEFAULT WHERE ` + database.SQLAtTIDs(wrong) + ` RETURNING ` + wrong + ` AS wrong)
SELECT count(*), count(*) FILTER (WHERE wrong) FROM updated`
	for futile := 0; futile < 60; {
		tids, err := s.db.ListTIDs(ctx, wrong)
		if err != nil || len(tids) == 0 {
			return err
		}
		futile++
		err = s.db.Revise(ctx, tids, s.pause, func(ctx context.Context, tx pgx.Tx, tids []string) error {
			var updated, stillWrong int
			err := tx.QueryRow(ctx, sql, pgx.QueryExecModeExec, tids).Scan(&updated, &stillWrong)
			if stillWrong > 0 {
				return errNoTrigger
			}
			if updated > 0 {
				futile = 0
			}
			return err
		})
		if said, refused := database.Refusal(err); refused { // its message may have the ID
			return errors.New("a constraint or a trigger refuses to update a row, with SQLSTATE " + said.Code)
		} else if err != nil {
			return err
		}
		wait.Pause(ctx, min(time.Duration(futile)*100*time.Millisecond, time.Second))
	}
	return errors.New("some rows stay locked, or a trigger keeps them from changing")
}

// buildIndex waits for its turn. The transaction only holds the lock, and no snapshot while the index is built.
func (s *Schema) buildIndex(ctx context.Context) (err error) {
	for mine := false; !mine && err == nil; {
		err = s.db.Transact(ctx, pgurl.Tx{}, func(tx pgx.Tx) error {
			if err := tx.QueryRow(ctx, sqlMayBuild, pgx.QueryExecModeExec, migrationLock+1).Scan(&mine); err != nil || !mine {
				return err
			}
			var statements []string
			if err := tx.QueryRow(ctx, sqlBuilds, pgx.QueryExecModeExec).Scan(&statements); err != nil {
				return err
			}
			return s.execBeside(ctx, tx, append(statements, `ANALYZE users (expires_by)`))
		})
		if !mine {
			wait.Pause(ctx, time.Second)
		}
	}
	return err
}

// execBeside runs statements on other connections, and keeps tx from timing out for as long as this node runs.
func (s *Schema) execBeside(ctx context.Context, tx pgx.Tx, statements []string) error {
	running, stop := context.WithCancel(ctx)
	var pinging sync.WaitGroup
	defer wait.For(&pinging)
	defer stop()
	pinging.Go(func() {
		// The first ping also ends the last query's portal, which has a snapshot. The commit reports a failure.
		wait.Every(running, time.Second, func() { _, _ = tx.Exec(ctx, `SELECT`) })
	})
	for _, sql := range statements {
		if err := pgurl.ExecAlone(ctx, s.db.Config().ConnConfig, sql); err != nil {
			return err
		}
	}
	return nil
}

// KeepConverted converts the table whenever it needs that, until ctx ends: PostgreSQL may be set back at any time.
func (s *Schema) KeepConverted(ctx context.Context, interval time.Duration) {
	defer s.converting.Store(nil)
	var attempts retry.Breaker
	var before pglayout.State // at the last look
	wait.Every(ctx, interval, func() {
		if !s.Has(Released) { // the copy says why
			return
		}
		state, err := s.ReadLayout(ctx)
		switch {
		case err != nil:
		case state.Done():
			s.converting.Store(nil)
		case attempts.Allows() && (state.Old || state == before && s.nobodyBuilds(ctx)):
			err := s.convert(ctx, func(doing string) {
				s.logger.Info("converting the table users", "step", doing)
				s.converting.Store(new("a node is " + doing))
			})
			if err != nil && ctx.Err() == nil {
				attempts.Failed()
				s.logger.Warn("the table users could not be converted, but copying continues; trying again later", "error", database.Explain(err))
				s.converting.Store(new("a node has failed at " + database.Explain(err).Error()))
			}
		}
		before = state
	})
}

// nobodyBuilds is false while a dump adds its indexes. Whoever added one of them, or the trigger, would make it fail.
func (s *Schema) nobodyBuilds(ctx context.Context) (nobody bool) {
	return s.db.Get(ctx, database.SQL(`SELECT `+sqlNobodyBuilds), &nobody) == nil && nobody
}

// Conversion says how far [Schema.KeepConverted] has come. It is empty if there is nothing to convert.
func (s *Schema) Conversion() string {
	if what := s.converting.Load(); what != nil {
		return *what
	}
	return ""
}
