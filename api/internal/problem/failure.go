package problem

import (
	"errors"
	"time"

	"headcount/internal/pg/feed"
	"headcount/node"
)

// Failure is what an error of the service tells a client.
type Failure struct {
	Kind       Kind
	Reason     string
	RetryAfter time.Duration // 0: the kind alone decides
}

// Of returns what an error tells, or false for one that the service does not promise.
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
		return Failure{Gone, err.Error(), 0}, true
	case errors.As(err, &notApplied) && notApplied.OutboxFull:
		return Failure{OutboxFull, notApplied.Reason, notApplied.RetryAfter}, true
	case errors.As(err, &notApplied) && notApplied.MemoryFull:
		return Failure{MemoryFull, notApplied.Reason, notApplied.RetryAfter}, true
	case errors.As(err, &notApplied):
		return Failure{NotApplied, notApplied.Reason, notApplied.RetryAfter}, true
	case errors.As(err, &unknown):
		return Failure{Unknown, unknown.Reason, 0}, true
	case errors.As(err, &behind):
		return Failure{Stale, behind.Reason, 0}, true
	case errors.As(err, &invalid):
		return Failure{BadRequest, invalid.Reason, 0}, true
	case errors.As(err, &refused):
		return Failure{Refused, refused.Reason, 0}, true
	case errors.As(err, &notFound):
		return Failure{NotFound, notFound.Reason, 0}, true
	case errors.As(err, &busy):
		return Failure{Busy, busy.Reason, busy.RetryAfter}, true
	}
	return Failure{}, false
}
