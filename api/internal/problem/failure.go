package problem

import (
	"errors"
	"time"

	"headcount/internal/errcode"
	"headcount/node"
	"headcount/pg/feed"
)

// Failure is what an error of the service tells a client.
type Failure struct {
	Kind       Kind
	Code       errcode.Code // "": the kind says all
	Reason     string
	RetryAfter time.Duration // 0: the kind alone decides
}

// Of returns the Failure for an error of the service, or false if the service's contract does not include that error.
func Of(err error) (Failure, bool) {
	var notApplied *node.NotApplied
	var unknown *node.Unknown
	var behind *node.Behind
	var invalid *node.Invalid
	var refused *node.Refused
	var notFound *node.NotFound
	var busy *node.Busy
	switch {
	case errors.Is(err, feed.ErrGone):
		return Failure{Kind: Gone, Reason: err.Error()}, true
	case errors.As(err, &notApplied) && notApplied.OutboxFull:
		return Failure{Kind: OutboxFull, Code: notApplied.Code, Reason: notApplied.Reason, RetryAfter: notApplied.RetryAfter}, true
	case errors.As(err, &notApplied) && notApplied.MemoryFull:
		return Failure{Kind: MemoryFull, Code: notApplied.Code, Reason: notApplied.Reason, RetryAfter: notApplied.RetryAfter}, true
	case errors.As(err, &notApplied):
		return Failure{Kind: NotApplied, Code: notApplied.Code, Reason: notApplied.Reason, RetryAfter: notApplied.RetryAfter}, true
	case errors.As(err, &unknown):
		return Failure{Kind: Unknown, Reason: unknown.Reason}, true
	case errors.As(err, &behind):
		return Failure{Kind: Stale, Code: behind.Code, Reason: behind.Reason, RetryAfter: behind.RetryAfter}, true
	case errors.As(err, &invalid):
		return Failure{Kind: BadRequest, Reason: invalid.Reason}, true
	case errors.As(err, &refused):
		return Failure{Kind: Refused, Code: refused.Code, Reason: refused.Reason}, true
	case errors.As(err, &notFound):
		return Failure{Kind: NotFound, Code: notFound.Code, Reason: notFound.Reason}, true
	case errors.As(err, &busy):
		return Failure{Kind: Busy, Reason: busy.Reason, RetryAfter: busy.RetryAfter}, true
	}
	return Failure{}, false
}
