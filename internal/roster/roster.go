// Package roster lists the users of an audience from the copy in PostgreSQL, in the order of their IDs and as the
// cluster counts them. `headcount export` calls [Each], and a node [Database.List].
//
//	database.go  a node's connections, and the wait for a snapshot that will do
//	plan.go      chooses the query from the sizes of the segments
//	cursor.go    fetches its rows, and evaluates the expression user by user
//	page.go      a page, with a second plan if the first is slow
//	stream.go    all users as CSV or NDJSON, a batch at a time
package roster

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"

	"headcount/internal/audience"
	"headcount/internal/pglayout"
)

// Query says whom to list.
type Query struct {
	Expr  audience.Expr
	After string // only greater IDs
	Limit int    // of a page; 0: all, as a stream
}

// View is what the cluster knows better than PostgreSQL.
type View struct {
	Now           func() int64 // Unix seconds
	At            int64        // the instant whose members are listed: the snapshot has all earlier writes. 0: now
	BucketSeconds int64        // a membership counts until its bucket ends

	Sizes       map[string]int64 // of the expression's segments; nil leaves the plan to PostgreSQL
	Memberships int64            // of all segments; only pages need it

	// IsMember is asked about rows that arrived after their expiry; nil: they count.
	IsMember func(ctx context.Context, id, title string) (bool, error)
}

// Take gets a user, and the Unix time at which the user leaves the audience if nothing more is written. It must not keep id.
type Take func(id []byte, until int64) error

// Each calls take for each user of an expression, and holds one user at a time. It changes the planner's settings for
// the rest of the transaction.
func Each(ctx context.Context, tx pgx.Tx, e audience.Expr, v View, take Take) error {
	s, err := newSelection(ctx, tx, Query{Expr: e}, v)
	if err != nil {
		return err
	}
	c, err := s.open(ctx, s.planAll())
	for err == nil && !c.done {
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
	at    int64 // Unix seconds
	lag   int64 // by how many that was in the past at first
}

func newSelection(ctx context.Context, tx pgx.Tx, q Query, v View) (*selection, error) {
	table, err := pglayout.Read(ctx, tx)
	now := v.Now()
	at := cmp.Or(v.At, now)
	return &selection{q, v, tx, table, at, now - at}, err
}

func (v View) bucketBegan(at int64) int64 { return at - at%v.BucketSeconds }
