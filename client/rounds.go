package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// The backoff between rounds, added to what the nodes ask for. It doubles from round to round, and
// half of it is random, so that clients do not retry together.
const (
	backoffMin = 50 * time.Millisecond
	backoffMax = 2 * time.Second
)

// do sends the request, in as many rounds as the options allow, and decodes the
// reply into value, if any.
func (c *Client) do(ctx context.Context, r request, value any) (http.Header, error) {
	header, err := c.rounds(ctx, r, value, c.options.RetriesMax)
	if err == nil && r.age != nil {
		seconds, _ := strconv.ParseUint(cmp.Or(header.Get(headerCopyAge), header.Get(headerAge)), 10, 31) // none: up to one
		*r.age = time.Duration(seconds) * time.Second
	}
	if err == nil && r.differs != nil {
		*r.differs = header.Get(headerCopyDiffers) != ""
	}
	return header, err
}

func (c *Client) rounds(ctx context.Context, r request, value any, retriesMax int) (http.Header, error) {
	failed := &failure{doing: r.doing}
	if !r.isRead() {
		failed.outcome = ErrNotApplied
	}
	for retry := 0; ; retry++ {
		if r.effects != 0 && (r.bulk || c.options.KeepOrder) {
			if err := c.awaitLate(ctx, r.effects); err != nil {
				failed.lastRound = append(failed.lastRound, err)
				return nil, failed
			}
		}
		header, errs := c.round(ctx, r, value)
		if errs == nil {
			return header, nil
		}
		failed.lastRound = errs
		last := errs[len(errs)-1]
		if !r.isRead() && slices.ContainsFunc(errs, func(err error) bool { return outcomeOf(r, err) == ErrUnknown }) {
			failed.outcome = ErrUnknown // and stays so, whatever later rounds say
		}
		failed.mayPass = failed.worthRepeating(r)
		if retry == retriesMax || r.isBatch() || !failed.mayPass || !c.wait(ctx, last, pause(retry, errs)) {
			return nil, failed
		}
	}
}

// round asks each URL at most once, and one URL again if its connection was stale and the request may be repeated. It returns
// the errors of all attempts, or nil after a success.
func (c *Client) round(ctx context.Context, r request, value any) (http.Header, []error) {
	var errs []error
	first, askedAgain := int(c.first.Load()), false
	for i := 0; i < len(c.urls); i++ {
		at := (first + i) % len(c.urls)
		header, err := c.attempt(ctx, at, r, value)
		if err == nil {
			c.first.Store(uint32(at))
			return header, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", redacted(c.urls[at]), err))
		if c.options.Unanswered != nil && !r.isRead() && outcomeOf(r, err) == ErrUnknown && wasGivenUp(err) {
			c.options.Unanswered()
		}
		if r.repeated != nil && outcomeOf(r, err) == ErrUnknown {
			*r.repeated = true
		}
		if r.effects != 0 && r.key == "" && mayBeLate(r, err) {
			c.late.note(r.effects)
		}
		if !transient(r, err) || errors.Is(err, errOverdue) {
			return nil, errs
		}
		if isStale(err) && !askedAgain && r.isRepeatable() {
			c.http.CloseIdleConnections() // the other idle connections may be stale too
			askedAgain = true
			i--
			continue
		}
		// The next request begins at the next URL.
		c.first.Store(uint32((at + 1) % len(c.urls)))
		goesOn := r.isRead() || outcomeOf(r, err) == ErrNotApplied || errors.Is(err, errFrozen) && r.isRepeatable()
		if ctx.Err() != nil || !goesOn {
			return nil, errs
		}
	}
	return nil, errs
}

// pause is how long to wait after a failed round.
func pause(retry int, errs []error) time.Duration {
	var asked time.Duration
	for _, err := range errs {
		var problem *Problem
		if errors.As(err, &problem) {
			asked = max(asked, problem.RetryAfter)
		}
	}
	backoff := backoffMax
	if retry < 16 { // beyond it the shift could overflow
		backoff = min(backoffMax, backoffMin<<retry)
	}
	return asked + backoff/2 + rand.N(backoff/2)
}

// wait waits, unless the pause is longer than allowed or than the context lasts.
// It reports whether there may be another round.
func (c *Client) wait(ctx context.Context, err error, pause time.Duration) bool {
	if pause > c.options.RetryWaitMax {
		return false
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < pause {
		return false
	}
	if c.options.Waiting != nil {
		c.options.Waiting(err, pause)
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
