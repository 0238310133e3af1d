// Package upkeep deletes expired rows and suppressions, and erased users in drafts. The leader of shard 0 runs it.
package upkeep

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"headcount/internal/wait"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/drafts"
	"headcount/pgsink/internal/migrate"
)

// Cleaner runs the periodic deletions, called chores. Set its fields once; it is then safe for concurrent use.
type Cleaner struct {
	DB     database.DB
	Schema *migrate.Schema
	Now    func() int64 // the cluster's time
	Logger *slog.Logger

	Retention time.Duration  // of expired rows; 0: for ever
	Every     time.Duration  // between the passes over expired rows and suppressions
	Pause     time.Duration  // after each transaction of such a pass
	Deleted   func(rows int) // is called with the expired rows that a transaction has deleted

	failures sync.Map // errors, by the name of the chore
}

type chore struct {
	name         string
	first, every time.Duration
	do           func(context.Context) error
}

const (
	scrubEvery = 10 * time.Second
	retryEvery = 5 * time.Second

	// A chore works a tenth of the time at most, also while it fails.
	restFactor = 9
	restMax    = 30 * time.Minute
)

// Run repeats the chores until ctx ends.
func (cl *Cleaner) Run(ctx context.Context) {
	scrub := func(ctx context.Context) error { return drafts.Scrub(ctx, cl.DB, cl.Now()) }
	chores := []chore{
		{"removing erased users from headcount_drafts", scrubEvery, scrubEvery, scrub},
		{"deleting suppressions that have expired", min(time.Minute, cl.Every), cl.Every, cl.expireSuppressions},
	}
	if cl.Retention > 0 {
		chores = append(chores, chore{"deleting rows that expired long ago", 0, cl.Every, cl.retain})
	}
	var running sync.WaitGroup
	for _, c := range chores {
		running.Go(func() { cl.repeat(ctx, c) })
	}
	running.Wait()
}

func (cl *Cleaner) repeat(ctx context.Context, c chore) {
	defer cl.failures.Delete(c.name)
	wait.Pause(ctx, c.first)
	for ctx.Err() == nil {
		wait.Pause(ctx, cl.attempt(ctx, c))
	}
}

// attempt does a chore, and returns how long to wait then.
func (cl *Cleaner) attempt(ctx context.Context, c chore) time.Duration {
	if !cl.Schema.Has(migrate.Released) { // the copy says why
		return min(c.every, time.Second)
	}
	began := time.Now()
	err := database.Explain(c.do(ctx))
	rest := min(restFactor*time.Since(began), restMax)
	if err == nil || ctx.Err() != nil {
		cl.failures.Delete(c.name)
		return max(c.every, rest)
	}
	if _, known := cl.failures.Swap(c.name, err); !known {
		cl.Logger.Warn(c.name+" has failed; trying again", "error", err)
	}
	if _, answered := database.ServerError(err); !answered { // the time has most likely gone into waiting
		rest = time.Since(began)
	}
	return max(retryEvery, rest)
}

// Failures names the chores whose last attempt has failed, each with its error.
func (cl *Cleaner) Failures() (all []string) {
	for name, err := range cl.failures.Range {
		all = append(all, fmt.Sprintf("%s fails: %s", name, err))
	}
	slices.Sort(all)
	return all
}

// A row that is renewed meanwhile stays: PostgreSQL looks at the outer condition again once it has the lock.
// The notes of lifted suppressions, which end at -infinity, stay too.
const sqlExpireSuppressions = `
WITH deleted AS (DELETE FROM headcount_suppressions WHERE until < least(now(), to_timestamp($1::bigint))
    AND ctid = ANY (ARRAY(SELECT ctid FROM headcount_suppressions WHERE until < least(now(), to_timestamp($1::bigint)) AND isfinite(until) LIMIT 5000)) RETURNING 1)
SELECT EXISTS (TABLE deleted)`

func (cl *Cleaner) expireSuppressions(ctx context.Context) error {
	var more bool
	err := cl.DB.Get(ctx, database.SQL(`SELECT to_regclass('headcount_suppressions') IS NOT NULL`), &more)
	for more && err == nil {
		err = cl.DB.Get(ctx, database.SQL(sqlExpireSuppressions, cl.Now()), &more)
	}
	return err
}
