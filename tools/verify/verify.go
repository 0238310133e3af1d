// Package verify compares the cluster with PostgreSQL, for `headcount verify`. Package compare does the work, with the
// two sides in cluster.go and table.go.
package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/client"
	"headcount/internal/finding"
	"headcount/pg/compare"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
	"headcount/tools/dial"
	"headcount/tools/pgread"
	"headcount/tools/source"
)

// ErrDifferent is returned by [Run] when the cluster and PostgreSQL differ.
var ErrDifferent = errors.New("the cluster and PostgreSQL differ")

// ErrUndecided is returned by [Run] when segments changed all the time, or PostgreSQL did not catch up.
var ErrUndecided = errors.New("could not be compared")

// Options says what [Run] compares.
type Options struct {
	URL   string // of a node, or of several, separated by commas
	As    dial.Credentials
	DSN   string // of the database with the table users
	Query string // in place of that table: see [source.Table]
	Zone  *time.Location
	Wait  time.Duration // for PostgreSQL to catch up, and for segments to stop changing
	Out   io.Writer
	JSON  io.Writer // if not nil, it gets the result as well

	CountsOnly bool
	// CloseGaps deletes PostgreSQL's notes of gaps if all is equal. It goes with neither Query nor CountsOnly.
	CloseGaps bool
}

// Run compares the members of each segment, and their expiries, with the cluster's copy or with a table that was imported.
//
// The error matches [ErrDifferent] or [ErrUndecided], or says why it could not compare.
func Run(ctx context.Context, o Options) error {
	if o.CloseGaps && (o.CountsOnly || o.Query != "") {
		return errors.New("--close-gaps must compare all rows of the copy: leave out --counts and --query")
	}
	headcount, err := o.As.Dial(o.URL, client.Options{RetriesMax: dial.RetriesMax})
	if err != nil {
		return err
	}
	defer headcount.Close()
	database, err := pgurl.Connect(ctx, o.DSN)
	if err != nil {
		return err
	}
	defer pgurl.End(database.Close)
	v := &verifier{o: o, headcount: headcount, database: database}
	if v.status, err = headcount.Cluster(ctx); err != nil {
		return err
	} else if v.status.Cluster.BucketWidthSeconds <= 0 {
		return errors.New("the node is in no cluster yet: ask another, or wait until it is ready")
	}
	for _, f := range v.status.Findings { // the differences would lead to the wrong repair
		if f.Code == string(finding.ResyncNeeded) || f.Code == string(finding.PostgresReplaced) {
			fmt.Fprintf(o.Out, "note: %s: %s\n", f.Message, f.Advice)
		}
	}
	if o.CloseGaps {
		return v.closeGaps(ctx)
	}
	return v.run(ctx)
}

type verifier struct {
	o         Options
	headcount *client.Client
	status    client.ClusterStatus // at the beginning
	database  *pgx.Conn

	hasCursors bool // the database has that table, so it may be the copy
	late       bool // the copy has not caught up within o.Wait
}

func (v *verifier) run(ctx context.Context) error {
	o := compare.Options{CountsOnly: v.o.CountsOnly, Wait: v.o.Wait, Transient: func(err error) bool { return errors.Is(err, compare.ErrBehind) }}
	isCopy, err := v.isCopy(ctx)
	if err != nil {
		return err
	}
	if isCopy {
		table := newCopyTable(ctx, v.o.DSN, v.database, v.status.Cluster.Incarnation)
		defer table.pages.stop()
		o.Table = table
	} else {
		table := newOtherTable(ctx, &source.Table{DSN: v.o.DSN, Query: v.o.Query, Zone: v.o.Zone}, v.database)
		defer table.close(v.o.Out)
		o.Table = table
	}
	if o.Cluster, o.Rounds, err = v.cluster(ctx, isCopy); err != nil {
		return err
	}
	result, err := compare.Run(ctx, o)
	if errors.Is(err, compare.ErrBehind) {
		return fmt.Errorf("the segments %w: %w; give a longer --wait, or compare only the counts with --counts", ErrUndecided, err)
	} else if err != nil {
		return err
	}
	if err := v.checkSeesAll(ctx, result.Titles(compare.Different, compare.Undecided)); err != nil {
		return err
	}
	if v.o.JSON != nil {
		if err := reportJSON(v.o.JSON, result); err != nil {
			return err
		}
	}
	return report(v.o.Out, result)
}

// isCopy reports whether the table is the cluster's copy, and the role may read how far that is.
func (v *verifier) isCopy(ctx context.Context) (is bool, err error) {
	err = pgread.Snapshot(ctx, v.database, time.UTC, func(tx pgx.Tx) (err error) {
		if v.hasCursors, is, err = pglayout.Privilege(ctx, tx, "SELECT"); err != nil || !is {
			return err
		}
		has, err := pglayout.ReadCopy(ctx, tx, v.status.Cluster.Incarnation)
		is = len(has.Progress) > 0 && v.o.Query == ""
		return err
	})
	return is, err
}

// checkSeesAll fails if the token's prefix hides some of these titles, which only seem to differ. A prefix of the first and the
// last title is a prefix of all titles.
func (v *verifier) checkSeesAll(ctx context.Context, titles []string) error {
	if len(titles) == 0 {
		return nil
	}
	for _, title := range [...]string{titles[0], titles[len(titles)-1]} {
		if _, err := v.headcount.Count(ctx, title); statusOf(err) == http.StatusForbidden {
			return explainPrefix(err)
		}
	}
	return nil
}

// explainPrefix completes the error of a read that names a title.
func explainPrefix(err error) error {
	if statusOf(err) == http.StatusForbidden {
		return fmt.Errorf("nothing was compared: use a token without a prefix, and with the role read: %w", err)
	}
	return err
}

// statusOf returns the HTTP status of a node's refusal, or 0 for any other error.
func statusOf(err error) int {
	if problem, ok := errors.AsType[*client.Problem](err); ok {
		return problem.Status
	}
	return 0
}
