// Package fault has the ways in which a request to a node fails. Each type says what the client may conclude, and
// package api gives each its HTTP status. Package node exports them under the same names.
package fault

import (
	"context"
	"errors"
	"fmt"
	"time"

	"headcount/internal/errcode"
	"headcount/transport"
)

// NotApplied is the failure of a write that had no effect and never will have.
type NotApplied struct {
	Reason     string
	RetryAfter time.Duration
	OutboxFull bool // PostgreSQL is too far behind
	MemoryFull bool
	Code       errcode.Code // "" unless programs need more than the type
}

func (e *NotApplied) Error() string { return "not applied: " + e.Reason }

// Unknown is the failure of a write that may or may not have had its effect.
// Repeating it cannot count twice, but without an order it undoes an opposite write that came in between.
type Unknown struct{ Reason string }

func (e *Unknown) Error() string { return "outcome unknown: " + e.Reason }

// Behind is the failure of a read that asked for more than this node could learn
// in time.
type Behind struct {
	Reason     string
	Code       errcode.Code  // see [NotApplied]
	RetryAfter time.Duration // 0: soon
}

func (e *Behind) Error() string { return e.Reason }

// Invalid is the failure of a request that can never succeed here.
type Invalid struct{ Reason string }

func (e *Invalid) Error() string { return e.Reason }

// Refused is the failure of a request that the cluster's present state does not allow. Nothing changed.
type Refused struct {
	Reason string
	Code   errcode.Code // "" unless programs need more than the type
}

func (e *Refused) Error() string { return e.Reason }

// Refusedf returns a *Refused with a formatted reason.
func Refusedf(format string, args ...any) error {
	return &Refused{Reason: fmt.Sprintf(format, args...)}
}

// NotFound is the failure of a request about something that does not exist.
type NotFound struct {
	Reason string
	Code   errcode.Code // see [NotApplied]
}

func (e *NotFound) Error() string { return e.Reason }

// Busy is the failure of a read that this node has no room for now. Another node may.
type Busy struct {
	Reason     string
	RetryAfter time.Duration
}

func (e *Busy) Error() string { return e.Reason }

// PeerKind returns the kind of an error that another node has answered with, or 0 for any other error.
func PeerKind(err error) errcode.PeerKind {
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok {
		return remote.Kind
	}
	return 0
}

// Brief shortens an error for a status page, by dropping the details that an operator does not need.
func Brief(err error) error {
	switch {
	case errors.Is(err, transport.ErrRefused), errors.Is(err, transport.ErrTLS): // they say what to correct
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("no answer in time")
	case errors.Is(err, transport.ErrNotSent):
		return errors.New("cannot connect")
	case PeerKind(err) == errcode.PeerUnknownRequest:
		return errors.New("the node runs an older release that does not know this request, and must be upgraded")
	}
	return err
}

// First chooses which of two errors to report. It returns first, unless first is nil or only err is an *Unknown: a client
// must learn that a write may have taken effect.
func First(first, err error) error {
	var open *Unknown
	if first == nil || errors.As(err, &open) && !errors.As(first, &open) {
		return err
	}
	return first
}
