package node

import (
	"context"

	"headcount/internal/pg/memberlists"
)

// ListMembers lists the users of an expression from the copy in PostgreSQL. It waits until that is as fresh as asked, and
// has all of every replacement of the expression's segments. It leaves out whom the cluster excludes by a write that
// was acknowledged before the call. ctx bounds this call, but not a stream.
//
// The error is a *Refused if there is no copy, an *Invalid, a *Busy or a *Behind.
func (n *Node) ListMembers(ctx context.Context, r Read, q memberlists.Query) (*memberlists.List, error) {
	return n.reader.Members(ctx, r, q, n.checks.Notice)
}

// ReplacedSince reports whether one of the segments may have been emptied or replaced after a version that it has returned
// before. It is a linearizable read.
func (n *Node) ReplacedSince(ctx context.Context, version []ShardIndex, titles []string) (replaced bool, latest []ShardIndex, _ error) {
	return n.reader.ReplacedSince(ctx, version, titles)
}

// Copied says how far PostgreSQL is with the writes that a read asks for.
func (n *Node) Copied(ctx context.Context, r Read) (memberlists.Stage, error) {
	return n.reader.Copied(ctx, r)
}

// Quarantined returns the segments of which PostgreSQL has refused writes. [Node.Copied] counts those writes as copied.
func (n *Node) Quarantined(ctx context.Context) ([]memberlists.Quarantined, error) {
	if n.reader.MemberLists == nil {
		return nil, nil
	}
	return n.reader.MemberLists.Quarantined(ctx)
}

// Members lists from the node's own database.
//
// Deprecated: Use [Node.ListMembers].
func (n *Node) Members(ctx context.Context, _ *memberlists.Database, r Read, q memberlists.Query) (*memberlists.List, error) {
	return n.ListMembers(ctx, r, q)
}
