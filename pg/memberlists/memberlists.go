// Package memberlists lists the users of an audience in the order of their IDs. PostgreSQL supplies the IDs, and the cluster's
// memory decides who is listed. `headcount export` calls [Each] or uses a [Table], and a node [Database.List].
//
//	database.go    a node's connections, and the wait for a snapshot that will do
//	plan.go        chooses the query from the sizes of the segments
//	sql.go         writes it
//	cursor.go      fetches its rows, a batch at a time
//	check.go       evaluates the expression for each user of a batch, by the rows and by memory
//	memberships.go evaluates it by the rows
//	tally.go       finds out at the end whether lag explains where the two have differed
//	incomplete.go  says why a list may lack members
//	quarantine.go  finds the segments of which PostgreSQL has refused writes
//	remains.go     finds the rows of users who were erased
//	person.go      all that the database has about one user, for an access request
//	search.go      the tables that this is read from
//	page.go        a page, with a second plan if the first is slow
//	stream.go      all users as CSV or NDJSON
//	table.go       all memberships of the table, checked in the same way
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

	// Later is a time in Unix seconds, or 0. The list then has only those of today's users who will be in the audience then too,
	// if nothing more is written. So nobody is listed whose opt-out has yet to expire.
	Later int64

	AllowEmptyExclusions bool // see [audience.Expr.CheckExclusions]
	AllowIncomplete      bool // [Database.List] sets [List.Differs] in place of returning an [ErrIncomplete]
}

// CheckExclusions applies [audience.Expr.CheckExclusions] to the sizes of segments, unless the query allows empty exclusions.
func (q Query) CheckExclusions(sizes map[string]int64) error {
	if q.AllowEmptyExclusions {
		return nil
	}
	return q.Expr.CheckExclusions(func(o audience.Operand) bool { return o.SizeIn(sizes) > 0 })
}

// View is the information from the cluster that a list needs besides PostgreSQL's rows, such as the time and the sizes of
// segments.
type View struct {
	Now           func() int64 // Unix seconds
	At            int64        // the snapshot has all earlier writes, so a row that had expired then is nobody's. 0: now
	BucketSeconds int64        // a membership counts until its bucket ends

	Sizes       map[string]int64 // of the expression's segments; nil leaves the plan to PostgreSQL
	Memberships int64            // of all segments; only pages need it

	// Both are nil if PostgreSQL alone decides, which it cannot for a sample or for [Query.Later].
	Memory  Memory
	Auditor Auditor

	// Only [Database.List] needs these fields.
	Age   time.Duration // see [List]
	Doubt error         // an [ErrIncomplete], if the cluster knows that PostgreSQL differs from it
}

// Take is a callback that receives a user's ID, and the Unix time at which the user leaves the audience if nothing more is
// written. It must not keep id.
type Take func(id []byte, until int64) error

// Each calls take for each user of a query, and holds two batches at a time. If they may not have been all, it then returns an
// [ErrIncomplete]. It changes the planner's settings for the rest of the transaction.
func Each(ctx context.Context, tx pgx.Tx, q Query, v View, take Take) error {
	s, err := newSelection(ctx, tx, q, v)
	if err != nil {
		return err
	}
	c, err := s.openAll(ctx)
	for err == nil && !s.exhausted {
		err = c.advance(ctx, take)
	}
	if err != nil || s.Auditor == nil {
		return err
	}
	return s.audit(ctx)
}

// selection is a query in one snapshot, at one instant.
type selection struct {
	Query
	View
	tx    pgx.Tx
	table pglayout.State
	named *audience.Matcher
	sizes []int64 // by operand, as in [View.Sizes]
	began int64   // Unix seconds: no write of the snapshot is later

	// horizon is the end of a bucket. Memberships that end by then are listed, but not compared with their rows: those may be
	// deleted once they have expired.
	horizon int64
	atStart []audience.Pending // of a stream: see [selection.audit]

	lastID    string  // of the users who were read; a new cursor goes on after it
	exhausted bool    // all rows have been read and checked
	tallies   []tally // by operand
}

func newSelection(ctx context.Context, tx pgx.Tx, q Query, v View) (*selection, error) {
	table, err := pglayout.Read(ctx, tx)
	s := &selection{Query: q, View: v, tx: tx, table: table, began: v.Now(), lastID: q.After}
	s.At = cmp.Or(v.At, s.began)
	s.horizon = v.horizonAt(s.began)
	s.named, s.tallies = audience.NewMatcher(q.Expr.Operands), make([]tally, len(q.Expr.Operands))
	for _, o := range q.Expr.Operands {
		s.sizes = append(s.sizes, o.SizeIn(v.Sizes))
	}
	return s, err
}

func (v View) horizonAt(began int64) int64 {
	return ((began+expirySlack)/v.BucketSeconds + 1) * v.BucketSeconds
}

// openAll opens the cursor for all users of the selection.
func (s *selection) openAll(ctx context.Context) (*cursor, error) {
	c, err := s.open(ctx, s.planAll())
	if err == nil && s.Auditor != nil {
		s.atStart, err = s.pending(ctx)
	}
	return c, err
}
