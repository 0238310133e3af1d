package api

import (
	"context"
	"io"
	"time"

	"headcount/fsm"
	"headcount/internal/audience"
	"headcount/internal/listing"
	"headcount/node"
)

// Service does what requests ask for. [*node.Node] implements it; it is an interface so that
// the API can be tested on its own.
//
// Every method may be called from many goroutines at once and returns in bounded time. IDs,
// titles and records are borrowed for the call. Errors are those of package node, such as
// [*node.NotApplied]; any other is a bug, logged and answered with 500, or with 504 where it
// leaves the outcome of a write unknown.
type Service interface {
	Write(r fsm.Record) (fsm.Status, node.ShardIndex, error)
	Submit(r fsm.Record, then node.Then)
	WriteAll(records []fsm.Record, statuses []fsm.Status) ([]node.ShardIndex, error)
	Empty(title []byte) (fsm.Status, []node.ShardIndex, error)
	Replace(title, with, key []byte) ([]node.ShardIndex, error)

	Counts(r node.Read) (*node.CountsView, error)
	ReadyCounts() (view *node.CountsView, ready bool)
	CountsAt(r node.Read, at int64) (*node.CountsView, error)
	Count(r node.Read, title []byte) (int64, error)
	Forecast(r node.Read, title []byte, until, step int64) ([]node.Point, error)
	History(r node.Read, title []byte, from, to int64) ([]node.Point, error)
	Overlap(ctx context.Context, r node.Read, titles []string) (node.Overlap, error)
	User(r node.Read, id []byte) ([]fsm.Membership, error)
	// CheckTime fails while no instant may be judged by [Options.Now].
	CheckTime() error
	// Age is how old a local read may be now.
	Age(now time.Time) time.Duration

	Join(id, address string) error
	Leave(id string) error
	Split(shards int) error
	Set(key, value string) error
	Backup(r node.Read) (io.ReadCloser, error)
}

// sharded is a [Service] whose parts may fail one by one. Any other is as old, and as ready, as its whole.
type sharded interface {
	Service
	UserAge(id []byte) time.Duration
	Weaknesses() []string
}

// audiences is a [Service] that counts audiences and looks up many users at once.
type audiences interface {
	Audience(ctx context.Context, r node.Read, e audience.Expr, at int64, rank bool) (node.Audience, error)
	Users(ctx context.Context, r node.Read, ids [][]byte, prefix string) ([][]fsm.Membership, error)
}

// lister is a [Service] that searches, sorts and pages its segments.
type lister interface {
	ListSegments(ctx context.Context, r node.Read, q listing.Query) (listing.Page, error)
}

// rounder is a [Service] that takes [fsm.OpPutRounded]. Any other gets exact expiries.
type rounder interface {
	BucketSeconds() int64
}

const reasonNotOffered = "the service behind this server does not offer the path: ask a Headcount node"

var (
	_ lister    = (*node.Node)(nil)
	_ rounder   = (*node.Node)(nil)
	_ sharded   = (*node.Node)(nil)
	_ audiences = (*node.Node)(nil)
)

// audiences returns the service, or refuses the request if it lacks those methods.
func (x *exchange) audiences() (audiences, bool) {
	service, ok := x.server.service.(audiences)
	if !ok {
		x.problem(problemNotFound, reasonNotOffered)
	}
	return service, ok
}

// Reporter tells operators how the node and its copying to PostgreSQL fare.
type Reporter interface {
	// Cluster returns what GET /cluster shows: a value that encoding/json can marshal.
	Cluster() any

	Ready() Readiness

	// WriteMetrics writes metrics in the Prometheus text format.
	WriteMetrics(w io.Writer)
}

// Readiness says whether the node can serve, and why not.
type Readiness struct {
	Ready    bool
	Reasons  []string // why not; empty when ready
	Warnings []string // what an operator should look at all the same
}
