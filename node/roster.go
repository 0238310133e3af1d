package node

import (
	"context"

	"headcount/internal/roster"
)

// Members lists the users of an expression from the copy in PostgreSQL. It waits until that is as fresh as asked, and
// has all of every replacement of the expression's segments. ctx bounds this call, but not a stream.
//
// The error is a *Refused if db is nil or the cluster copies nothing, an *Invalid, a *Busy or a *Behind.
func (n *Node) Members(ctx context.Context, db *roster.Database, r Read, q roster.Query) (*roster.List, error) {
	return n.reader.Members(ctx, db, r, q)
}
