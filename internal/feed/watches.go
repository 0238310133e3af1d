package feed

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/pglayout"
	"headcount/internal/wait"
)

// Watches are the watched segments as the database has them. The cluster's document decides, and they follow.
type Watches struct {
	Revision int64            // 0: nothing was ever watched
	numbers  map[string]int64 // by title
}

// ReadWatches needs a snapshot, or the lock of [Feed.Align].
func ReadWatches(ctx context.Context, tx pgx.Tx) (Watches, error) {
	s, err := readState(ctx, tx)
	if err != nil || s.revision == 0 {
		return Watches{}, err
	}
	w := Watches{s.revision, map[string]int64{}}
	var title string
	var number int64
	rows, _ := tx.Query(ctx, `SELECT segment, number FROM headcount_watches WHERE segment IS NOT NULL`)
	_, err = pgx.ForEachRow(rows, []any{&title, &number}, func() error {
		w.numbers[title] = number
		return nil
	})
	return w, err
}

// Lacks reports whether the cluster watches a segment that is not among w.
func (f *Feed) Lacks(w Watches) bool {
	return f.Cluster != nil && missing(f.Cluster.Facts().Watches, w.numbers) != nil
}

func missing(these, from map[string]int64) (titles []string) {
	for title := range these {
		if _, ok := from[title]; !ok {
			titles = append(titles, title)
		}
	}
	return titles
}

// ErrUnfit is about a database in which the feed would stop the copy.
var ErrUnfit = errors.New("the feed needs a database with the encoding UTF8, and all privileges on its tables: see docs/POSTGRES_SETUP.md")

const sqlIsFit = `
SELECT current_setting('server_encoding') IN ('UTF8', 'SQL_ASCII') AND bool_and(has_table_privilege('headcount_' || name, privilege))
FROM unnest('{feed, watches, timers, changes, change_days}'::text[]) AS name, unnest('{SELECT, INSERT, UPDATE, DELETE}'::text[]) AS privilege`

// Prepare makes sure that the database can take a new watch, and calls [Feed.AwaitCopy].
func (f *Feed) Prepare(ctx context.Context) error {
	if err := f.migrate(ctx); err != nil {
		return err
	}
	if fit, err := f.do(ctx, sqlIsFit); err != nil {
		return err
	} else if !fit {
		return ErrUnfit
	}
	f.AwaitCopy(ctx)
	return nil
}

// AwaitCopy gives the copy some seconds for the writes that are acknowledged already, because a watch begins and ends
// where the copy is.
func (f *Feed) AwaitCopy(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	for began := f.Cluster.Facts().Now; ctx.Err() == nil; wait.Pause(ctx, 50*time.Millisecond) {
		var oldest int64
		err := f.view(ctx, func(ctx context.Context, tx pgx.Tx, _ state) (err error) {
			oldest, err = f.oldest(ctx, tx)
			return err
		})
		if err == nil && oldest > began {
			return
		}
	}
}

func (f *Feed) oldest(ctx context.Context, tx pgx.Tx) (int64, error) {
	progress, _, err := pglayout.ReadProgress(ctx, tx, f.Cluster.Facts().Incarnation)
	if err != nil {
		return 0, err
	}
	return f.Cluster.Oldest(ctx, progress)
}

// Align gives the database the cluster's watches. It waits for the flushes that have moved their cursors, and all others
// are fenced. So every flush either knows of a watch, or is committed before its seeding begins.
func (f *Feed) Align(ctx context.Context) error {
	select {
	case f.aligning <- struct{}{}:
		defer func() { <-f.aligning }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := f.migrate(ctx); err != nil {
		return err
	}
	return f.transact(ctx, writing, func(ctx context.Context, tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, `SELECT pg_advisory_xact_lock('headcount_watches'::regclass::integer, 0)`); err != nil {
			return err
		}
		have, err := ReadWatches(ctx, tx)
		if err == nil && missing(have.numbers, f.Cluster.Facts().Watches) != nil {
			err = f.Cluster.Sync(ctx) // another node may have begun that watch a moment ago
		}
		facts := f.Cluster.Facts()
		begun, ended := missing(facts.Watches, have.numbers), missing(have.numbers, facts.Watches)
		if err != nil || begun == nil && ended == nil {
			return err
		}
		f.o.Logger.Info("the feed's watches change", "begun", begun, "ended", ended)
		var b pgx.Batch
		b.Queue(`SET LOCAL lock_timeout = 0`) // a large flush takes longer
		b.Queue(`LOCK TABLE headcount_cursor IN SHARE MODE`)
		b.Queue(`UPDATE headcount_watches SET segment = NULL, seeding = NULL WHERE segment = ANY ($1::text[])`, ended)
		for _, title := range begun {
			b.Queue(`INSERT INTO headcount_watches (segment, since) VALUES ($1, $2)`, title, facts.Watches[title]/facts.Bucket*facts.Bucket)
		}
		b.Queue(`UPDATE headcount_feed SET revision = headcount_stamp(revision), bucket = $1`, facts.Bucket)
		return commit(ctx, tx, &b)
	})
}

func (f *Feed) migrate(ctx context.Context) error {
	if migrated, err := f.do(ctx, sqlIsMigrated); err != nil || migrated {
		return err
	}
	return f.o.Migrate(ctx)
}
