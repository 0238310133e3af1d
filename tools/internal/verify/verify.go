// Package verify compares the cluster with PostgreSQL, for `headcount verify`. It holds the counts of all segments, twice.
package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/internal/pgurl"
	"headcount/tools/internal/dial"
	"headcount/tools/internal/pgread"
)

const (
	verifyPause  = time.Second // between two rounds
	verifyRounds = 6           // that a difference must last: longer than a node's status of another node is old
	verifyShown  = 50
	verifyAhead  = 5 * time.Second // from the beginning of a round to its instant, at first
)

// ErrDifferent is returned by [Run] when the cluster and PostgreSQL differ.
var ErrDifferent = errors.New("the cluster and PostgreSQL differ")

// ErrUndecided is returned by [Run] when segments changed all the time.
var ErrUndecided = errors.New("could not be compared")

// verifyQuery counts as the cluster does at the end of a bucket: memberships with a later expiry.
const verifyQuery = `SELECT segment::text, count(*) FROM users
WHERE expired_segment > to_timestamp($1) AND segment IS NOT NULL GROUP BY segment`

// Options says what [Run] compares.
type Options struct {
	URL  string // of a node, or of several, separated by commas
	As   dial.Credentials
	DSN  string // of the database with the table users
	Zone *time.Location
	Wait time.Duration // for PostgreSQL to catch up, and for segments to stop changing
	Out  io.Writer

	// CloseGaps also compares each membership if PostgreSQL has notes of gaps, and deletes those if all is equal.
	CloseGaps bool
}

// Run compares the count of each segment in the cluster with PostgreSQL's own count(*)
// of live rows, in the copy or in the table that was imported.
//
// It compares in rounds, each for an instant in the near future at which a bucket ends, so that
// nothing expires meanwhile. A round
//
//  1. reads the counts of the cluster, linearizably,
//  2. waits until PostgreSQL has what the cluster had then,
//  3. counts in PostgreSQL,
//  4. reads the counts of the cluster again.
//
// A segment is equal if all three counts are. If the cluster's two counts differ, the next round
// looks at it again. If they agree and PostgreSQL's differs, in [verifyRounds] rounds, it is
// different.
//
// The error matches [ErrDifferent] or [ErrUndecided], or says why it could not compare.
func Run(ctx context.Context, o Options) error {
	headcount, err := o.As.Dial(o.URL, client.Options{RetriesMax: dial.RetriesMax})
	if err != nil {
		return err
	}
	defer headcount.Close()
	database, err := pgurl.Connect(ctx, o.DSN)
	if err != nil {
		return err
	}
	defer func() { _ = database.Close(context.WithoutCancel(ctx)) }()
	v := &verifier{o: o, headcount: headcount, database: database, deadline: time.Now().Add(o.Wait), ahead: verifyAhead}
	if o.CloseGaps {
		return v.closeGaps(ctx)
	}
	return v.run(ctx)
}

type verifier struct {
	o         Options
	headcount *client.Client
	database  *pgx.Conn
	deadline  time.Time
	ahead     time.Duration // doubled while a round takes longer
	at        time.Time     // of the last complete round; zero: none

	compared map[string]*comparison // by segment
}

// comparison is the result for one segment so far.
type comparison struct {
	cluster, table uint64
	equal          bool
	differed       int // in so many rounds in a row
}

func (v *verifier) run(ctx context.Context) error {
	v.compared = map[string]*comparison{}
	for round := 1; ; round++ {
		if err := v.round(ctx); err != nil {
			return err
		}
		undecided, different := v.open()
		done := undecided == 0 && !v.at.IsZero()
		if done || time.Now().After(v.deadline) && round >= verifyRounds {
			return v.report(undecided, different)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(verifyPause):
		}
	}
}

// round compares once. It gives up if its instant has passed.
func (v *verifier) round(ctx context.Context) error {
	status, err := v.headcount.Cluster(ctx)
	if err != nil {
		return err
	}
	width := status.Cluster.BucketWidthSeconds
	if width <= 0 {
		return errors.New("the node is in no cluster yet: ask another, or wait until it is ready")
	}
	at := client.UnixSeconds((time.Now().Add(v.ahead).Unix()/width + 1) * width)
	before, err := v.ask(ctx, at)
	if err != nil {
		return err
	}
	whole, err := pgread.AwaitCopy(ctx, v.headcount, v.database, v.deadline)
	if err != nil {
		return err
	}
	table, err := v.count(ctx, at)
	if err != nil {
		return err
	}
	if err := v.checkSeesAll(ctx, table); err != nil {
		return err
	}
	if time.Now().Add(verifyPause).After(at.Time()) {
		v.ahead *= 2
		return nil // the cluster has no counts of the past
	}
	after, err := v.ask(ctx, at)
	if err != nil {
		return err
	}
	v.at = at.Time()
	titles := maps.Clone(table)
	maps.Copy(titles, before)
	maps.Copy(titles, after)
	maps.DeleteFunc(v.compared, func(title string, c *comparison) bool {
		_, exists := titles[title]
		return !exists && !c.equal // it has gone from both sides, as the draft of an import does
	})
	for title := range titles {
		c := v.compared[title]
		if c == nil {
			c = &comparison{}
			v.compared[title] = c
		}
		if c.equal {
			continue
		}
		c.cluster, c.table = after[title], table[title]
		switch {
		case before[title] != after[title]:
			c.differed = 0
		case after[title] == table[title]:
			c.equal = true
		case !whole: // what is missing may still come
			c.differed = 0
		default:
			c.differed++
		}
	}
	return nil
}

// checkSeesAll fails if the token's prefix hides segments of the table, which would seem to differ. A prefix of the first
// and the last title is one of all.
func (v *verifier) checkSeesAll(ctx context.Context, table map[string]uint64) error {
	titles := slices.Sorted(maps.Keys(table))
	if len(titles) == 0 {
		return nil
	}
	for _, title := range [...]string{titles[0], titles[len(titles)-1]} {
		_, err := v.headcount.Count(ctx, title)
		if problem, ok := errors.AsType[*client.Problem](err); ok && problem.Status == http.StatusForbidden {
			return fmt.Errorf("nothing was compared: use a token without a prefix: %w", err)
		}
	}
	return nil
}

// ask returns the cluster's counts at an instant.
func (v *verifier) ask(ctx context.Context, at client.UnixSeconds) (map[string]uint64, error) {
	counts, err := v.headcount.CountsAt(ctx, at, client.Linearizable())
	if err != nil {
		return nil, err
	}
	byTitle := make(map[string]uint64, len(counts))
	for _, c := range counts {
		byTitle[c.Title] = c.UsersCount
	}
	return byTitle, nil
}

// count counts the live rows of each segment.
func (v *verifier) count(ctx context.Context, at client.UnixSeconds) (map[string]uint64, error) {
	byTitle := map[string]uint64{}
	err := pgread.Snapshot(ctx, v.database, v.o.Zone, func(tx pgx.Tx) error {
		rows, _ := tx.Query(ctx, verifyQuery, int64(at)) // an error is in the rows too
		var title string
		var n int64
		_, err := pgx.ForEachRow(rows, []any{&title, &n}, func() error {
			byTitle[title] = uint64(n)
			return nil
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("counting in PostgreSQL: %w", err)
	}
	return byTitle, nil
}
