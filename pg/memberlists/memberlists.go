// Package memberlists lists the users of an audience in the order of their IDs. PostgreSQL supplies the IDs, and the cluster's
// memory decides who is listed. `headcount export` calls [Each], and a node [Database.List].
//
//	database.go    a node's connections, and the wait for a snapshot that will do
//	plan.go        chooses the query from the sizes of the segments
//	cursor.go      fetches its rows, a batch at a time
//	check.go       evaluates the expression for each user of a batch, by the rows and by memory
//	tally.go       finds out at the end whether lag explains where the two have differed
//	quarantine.go  finds the segments of which PostgreSQL has refused writes
//	remains.go     finds the rows of users who were erased
//	page.go        a page, with a second plan if the first is slow
//	stream.go      all users as CSV or NDJSON
package memberlists

import (
	"cmp"
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
	"headcount/pg/pglayout"
)

// Query says whom to list.
type Query struct {
	Expr  audience.Expr
	After string // only greater IDs
	Limit int    // of a page; 0: all, as a stream
}

// View is the information from the cluster that a list needs besides PostgreSQL's rows, such as the time and the sizes of
// segments.
type View struct {
	Now           func() int64 // Unix seconds
	At            int64        // the snapshot has all earlier writes, so a row that had expired then is nobody's. 0: now
	BucketSeconds int64        // a membership counts until its bucket ends

	Sizes       map[string]int64 // of the expression's segments; nil leaves the plan to PostgreSQL
	Memberships int64            // of all segments; only pages need it

	Memory Memory // nil: PostgreSQL alone decides

	// Only [Database.List] needs these fields.
	Auditor Auditor
	Age     time.Duration // see [List]
	Differs bool
}

// Take is a callback that receives a user's ID, and the Unix time at which the user leaves the audience if nothing more is
// written. It must not keep id.
type Take func(id []byte, until int64) error

// Each calls take for each user of an expression, and holds one batch at a time. It changes the planner's settings for
// the rest of the transaction.
func Each(ctx context.Context, tx pgx.Tx, e audience.Expr, v View, take Take) error {
	s, err := newSelection(ctx, tx, Query{Expr: e}, v)
	if err != nil {
		return err
	}
	c, err := s.open(ctx, s.planAll())
	for err == nil && !s.exhausted {
		err = c.fetch(ctx, fetchRowsMax, take)
	}
	return err
}

// selection is a query in one snapshot, at one instant.
type selection struct {
	Query
	View
	tx    pgx.Tx
	table pglayout.State
	began int64 // Unix seconds: no write of the snapshot is later

	// horizon is the end of a bucket. Memberships that end by then are listed, but not compared with their rows: those may be
	// deleted once they have expired.
	horizon int64
	atStart []audience.Pending // of a stream: see [selection.audit]

	checked   string // the last ID that was checked; a new cursor goes on after it
	exhausted bool   // there are no more rows
	tally     tally
}

func newSelection(ctx context.Context, tx pgx.Tx, q Query, v View) (*selection, error) {
	table, err := pglayout.Read(ctx, tx)
	s := &selection{Query: q, View: v, tx: tx, table: table, began: v.Now(), checked: q.After}
	s.At = cmp.Or(v.At, s.began)
	s.horizon = ((s.began+expirySlack)/v.BucketSeconds + 1) * v.BucketSeconds
	s.tally.segments = make([]segmentTally, len(q.Expr.Titles))
	return s, err
}
