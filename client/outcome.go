package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// The outcomes of a write that returned an error. Match them with [errors.Is].
var (
	// ErrNotApplied means that no part of the write took effect, and no part will.
	ErrNotApplied = errors.New("not applied")

	// ErrUnknown means that the write may have taken effect, or may still do so. Repeating the write is safe, unless it
	// removes a membership that somebody has added since, or adds a membership that somebody has removed: see [Order].
	ErrUnknown = errors.New("outcome unknown")
)

// Problem is a reply with an HTTP error status, from a node or a proxy. Find it in an error with [errors.As].
type Problem struct {
	Status     int           // the HTTP status
	Code       string        // for programs, such as no-such-segment; "" from a proxy
	Detail     string        // says what to change; one line
	RetryAfter time.Duration // 0 where the node named no time

	bulk     *BulkResult // of a bulk request with rejected records
	partly   bool        // some records of a bulk request were applied, as when its token is revoked meanwhile
	cutShort bool        // the cluster has applied some records, and refused the others
	foreign  bool        // the reply came from a proxy, which may have sent the request on
}

// Error gives the status and the detail in one line.
func (p *Problem) Error() string {
	text := fmt.Sprintf("%d %s", p.Status, http.StatusText(p.Status))
	if p.Detail == "" {
		return text
	}
	return text + ": " + p.Detail
}

// transportError is an attempt that ended without a reply.
type transportError struct {
	sent  bool // there was a connection, so the request may have been sent
	stale bool // a kept-alive connection ended before any reply, as when the node has closed it meanwhile
	err   error
}

func isStale(err error) bool {
	var lost *transportError
	return errors.As(err, &lost) && lost.stale
}

func (e *transportError) Error() string { return e.err.Error() }
func (e *transportError) Unwrap() error { return e.err }

// outcomeOf returns the outcome of a write after one failed attempt.
func outcomeOf(r request, err error) error {
	var lost *transportError
	if errors.As(err, &lost) && !lost.sent {
		return ErrNotApplied
	}
	var problem *Problem
	switch {
	case !errors.As(err, &problem), problem.partly:
		return ErrUnknown
	case problem.Status == http.StatusServiceUnavailable && !problem.foreign:
		return ErrNotApplied
	case problem.Status < 500 && !r.bulk, problem.Status == http.StatusUnauthorized, problem.Status == http.StatusForbidden:
		return ErrNotApplied
	case problem.Status == http.StatusTooManyRequests, problem.Status == http.StatusRequestEntityTooLarge:
		return ErrNotApplied
	case !problem.foreign && (problem.Status == http.StatusNotFound || problem.Status == http.StatusConflict): // of an upload
		return ErrNotApplied
	default:
		return ErrUnknown
	}
}

// mayBeLate reports whether a failed attempt at a write may still take effect. An attempt that got a 4xx is over, and so
// is a bulk request that the cluster has cut short.
func mayBeLate(r request, err error) bool {
	problem := problemIn(err)
	isOver := problem != nil && (problem.Status < http.StatusInternalServerError || r.bulk && problem.cutShort)
	return outcomeOf(r, err) == ErrUnknown && !isOver
}

// transient reports whether the same request may succeed later or at another URL.
func transient(r request, err error) bool {
	problem := problemIn(err)
	if problem == nil {
		return errors.As(err, new(*transportError))
	}
	switch problem.Status {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	case http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError:
		return r.isBatch() // any other request has a caller who can decide
	}
	return false
}

// problemIn returns the latest problem in an error, nil if there is none.
func problemIn(err error) (problem *Problem) {
	errors.As(err, &problem)
	return problem
}

// worthRepeating reports whether another round may succeed where this one has failed. One node's certificate may be at fault,
// but if no URL is trusted, the fault lies with the client's certificate authorities.
func (f *failure) worthRepeating(r request) bool {
	return transient(r, f.lastRound[len(f.lastRound)-1]) && slices.ContainsFunc(f.lastRound, func(err error) bool {
		return !errors.As(err, new(*tls.CertificateVerificationError))
	})
}

// failure is why a request failed, all its attempts considered.
type failure struct {
	doing     string
	outcome   error   // nil for a read
	lastRound []error // one for each URL asked, in that order
	mayPass   bool    // another round may succeed
}

// notSent is the failure of a write that was not sent.
func notSent(doing string, err error) error {
	return &failure{doing: doing, outcome: ErrNotApplied, lastRound: []error{err}}
}

func (f *failure) Error() string {
	var text strings.Builder
	text.WriteString(f.doing)
	if f.outcome != nil {
		text.WriteString(": " + f.outcome.Error())
	}
	for i, err := range f.lastRound {
		if i > 0 && sameProblem(f.lastRound[i-1], err) {
			continue // the nodes agree
		}
		separator := "; "
		if i == 0 {
			separator = ": "
		}
		text.WriteString(separator + err.Error())
	}
	return text.String()
}

func sameProblem(one, other error) bool {
	p, q := problemIn(one), problemIn(other)
	return p != nil && q != nil && p.Status == q.Status && p.Detail == q.Detail
}

// Unwrap lists the outcome, then the attempts from the last to the first, so that
// the [*Problem] found is the latest.
func (f *failure) Unwrap() []error {
	errs := slices.Clone(f.lastRound)
	slices.Reverse(errs)
	if f.outcome != nil {
		errs = slices.Insert(errs, 0, f.outcome)
	}
	return errs
}
