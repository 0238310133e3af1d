package api

import (
	"errors"
	"time"

	"headcount/node"
)

// failure answers with what the service said went wrong. otherwise is the problem for an error
// that is a bug.
func (x *exchange) failure(err error, otherwise problemKind) {
	kind, detail, retryAfter := x.server.problemOf(err, otherwise, x.route)
	x.problemWith(kind, detail, retryAfter, nil)
}

// problemOf returns the problem that an error of the service is to a client of a route.
func (s *Server) problemOf(err error, otherwise problemKind, r *route) (kind problemKind, detail string, retryAfter time.Duration) {
	f, ok := failureOf(err)
	if !ok {
		s.logger.Error("the service failed in an unforeseen way", "route", r.pattern, "error", err)
		return otherwise, otherwise.explain(""), 0
	}
	return f.kind, f.kind.explain(f.reason), f.retryAfter
}

// failure is what an error of the service tells a client.
type failure struct {
	kind       problemKind
	reason     string
	retryAfter time.Duration // 0: the kind alone decides
}

// failureOf returns what an error tells, or false for one that the service does not promise.
func failureOf(err error) (failure, bool) {
	var notApplied *node.NotApplied
	var unknown *node.Unknown
	var behind *node.Behind
	var invalid *node.Invalid
	var refused *node.Refused
	var notFound *node.NotFound
	var busy *node.Busy
	switch {
	case errors.As(err, &notApplied) && notApplied.OutboxFull:
		return failure{problemOutboxFull, notApplied.Reason, notApplied.RetryAfter}, true
	case errors.As(err, &notApplied) && notApplied.MemoryFull:
		return failure{problemMemoryFull, notApplied.Reason, notApplied.RetryAfter}, true
	case errors.As(err, &notApplied):
		return failure{problemNotApplied, notApplied.Reason, notApplied.RetryAfter}, true
	case errors.As(err, &unknown):
		return failure{problemUnknown, unknown.Reason, 0}, true
	case errors.As(err, &behind):
		return failure{problemStale, behind.Reason, 0}, true
	case errors.As(err, &invalid):
		return failure{problemBadRequest, invalid.Reason, 0}, true
	case errors.As(err, &refused):
		return failure{problemRefused, refused.Reason, 0}, true
	case errors.As(err, &notFound):
		return failure{problemNotFound, notFound.Reason, 0}, true
	case errors.As(err, &busy):
		return failure{problemBusy, busy.Reason, busy.RetryAfter}, true
	}
	return failure{}, false
}
