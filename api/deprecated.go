package api

import (
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/fastpath"
	"headcount/api/internal/bulk"
	"headcount/api/internal/consistency"
	"headcount/api/internal/decode"
	"headcount/api/internal/problem"
	"headcount/fsm"
	"headcount/node"
)

// Handler returns the routes as a handler for another fasthttp server, which must set StreamRequestBody.
//
// Deprecated: Use [Server.Serve], which has the fast path and limits connections.
func (s *Server) Handler() fasthttp.RequestHandler { return s.serve }

// ErrServerClosed is what [Server.Serve] returns if [Server.Shutdown] came first.
//
// Deprecated: Use [fastpath.ErrServerClosed].
var ErrServerClosed = fastpath.ErrServerClosed

// The most that [Service.WriteAll] is given at once.
//
// Deprecated: A service should take any number of records.
const (
	ChunkRecordsMax = bulk.ChunkRecordsMax
	ChunkBytesMax   = decode.ChunkBytesMax
)

// Write is one requested change.
//
// Deprecated: Use [fsm.Record].
type Write = fsm.Record

// Op says what a [Write] asks for.
//
// Deprecated: Use [fsm.Op].
type Op = fsm.Op

// The operations.
//
// Deprecated: Use the constants of the same names in package fsm.
const (
	OpPut    = fsm.OpPut
	OpDelete = fsm.OpDelete
	OpErase  = fsm.OpErase
)

// Outcome is what became of a [Write].
//
// Deprecated: Use [fsm.Status].
type Outcome = fsm.Status

// The outcomes.
//
// Deprecated: Use the constants of the same names in package fsm.
const (
	Created      = fsm.Created
	Renewed      = fsm.Renewed
	Unchanged    = fsm.Unchanged
	Expired      = fsm.Expired
	Deleted      = fsm.Deleted
	Absent       = fsm.Absent
	Erased       = fsm.Erased
	SegmentsFull = fsm.SegmentsFull
	OutboxFull   = fsm.OutboxFull
	NotApplied   = fsm.NotApplied
	Unknown      = fsm.Unknown
)

// ShardIndex is the index of an entry that a shard has applied.
//
// Deprecated: Use [node.ShardIndex].
type ShardIndex = node.ShardIndex

// Version is how far a write reached: one index for each shard it touched, shards in ascending order.
//
// Deprecated: Use a slice of [node.ShardIndex].
type Version []ShardIndex

// String returns the text of the header Headcount-Version, such as "0:1042,3:77".
func (v Version) String() string { return string(consistency.Token(v).Append(nil)) }

// ParseVersion reads what [Version.String] returns.
//
// Deprecated: Clients pass the text on as it is, and the server parses it for its service.
func ParseVersion(text []byte) (Version, error) {
	token, err := consistency.Parse(nil, text)
	return Version(token), err
}

// Failure is an error that a [Service] may return.
//
// Deprecated: Return an error of package node, such as [*node.NotApplied].
type Failure struct {
	Kind       FailureKind
	RetryAfter time.Duration // for NotAppliedFailure and BusyFailure; 0: a second
	Detail     string        // shown to the client
}

// FailureKind decides the status that a client gets for a [Failure].
//
// Deprecated: Use the error types of package node.
type FailureKind uint8

// The kinds.
//
// Deprecated: Use the error type that is named beside each.
const (
	NotAppliedFailure FailureKind = iota + 1 // 503, [node.NotApplied]
	UnknownFailure                           // 504, [node.Unknown]
	StaleFailure                             // 503, [node.Behind]
	Refused                                  // 409, [node.Refused]
	NotFoundFailure                          // 404, [node.NotFound]
	BadRequest                               // 400, [node.Invalid]
	BusyFailure                              // 503, [node.Busy]
)

func (f *Failure) Error() string {
	title := problem.Internal.Title
	if known, ok := problem.Of(f); ok {
		title = known.Kind.Title
	}
	if f.Detail == "" {
		return title
	}
	return title + ": " + f.Detail
}

// Unwrap returns the error of package node that f stands for, or nil if its kind is none of the above.
func (f *Failure) Unwrap() error {
	switch f.Kind {
	case NotAppliedFailure:
		return &node.NotApplied{Reason: f.Detail, RetryAfter: f.RetryAfter}
	case UnknownFailure:
		return &node.Unknown{Reason: f.Detail}
	case StaleFailure:
		return &node.Behind{Reason: f.Detail}
	case Refused:
		return &node.Refused{Reason: f.Detail}
	case NotFoundFailure:
		return &node.NotFound{Reason: f.Detail}
	case BadRequest:
		return &node.Invalid{Reason: f.Detail}
	case BusyFailure:
		return &node.Busy{Reason: f.Detail, RetryAfter: f.RetryAfter}
	}
	return nil
}
