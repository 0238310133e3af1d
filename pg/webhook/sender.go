package webhook

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v5"

	"headcount/internal/config"
	"headcount/internal/wait"
	"headcount/pg/feed"
)

const (
	backoffMin, backoffMax = 100 * time.Millisecond, 30 * time.Second

	// feedBackoffMax lets a webhook go on soon after PostgreSQL is back.
	feedBackoffMax = 5 * time.Second

	// pollFor is short, so that the position passes the events of other segments before any of them is deleted.
	pollFor = 2 * time.Second
	// feedTimeout is what PostgreSQL may take of one attempt.
	feedTimeout = 30 * time.Second
	// recordWithin lets the cluster store the finding of a loss while the next leader would still find that loss too.
	recordWithin = 5 * time.Second
	// growAfter lets batches grow for a receiver that is slow whatever their size.
	growAfter = 10 * time.Minute
)

// sender delivers to one webhook. It holds no event between attempts: a user may be erased meanwhile.
type sender struct {
	*Set
	hook  config.Webhook
	tally *tally
	stop  func()

	connections *http.Transport
	batchMax    int // halved whenever the receiver finds a batch too large
	batch       int // the present limit, if it is not 0: see [sender.resize]
	resized     time.Time

	tried   bool   // an attempt has ended
	reached string // stands in for a position that PostgreSQL does not have yet, or has lost
	pending int    // events of the batch that is being retried, which must not grow
	reset   reset  // the latest reset

	began     int64  // by the cluster's time
	threshold string // the cursor after which added segments may begin; "": it is not known

	warnedUnfed bool // the present wait for PostgreSQL is in the log
}

// reset tells a receiver to list the members. It may have acted on an attempt that seemed to fail, and then skips the next
// by its ID, so all attempts with one body lead to the same cursor.
type reset struct {
	from string // the position that is gone, if that is the cause
	to   string
	body []byte
}

// The details of a reset.
const (
	detailLost   = "changes were lost: list the members anew, and forget all other users"
	detailBegins = "the webhook is new, or has further segments: list the members anew, and forget all other users"
)

// feedError is a failure of PostgreSQL, which says nothing about the receiver.
type feedError struct {
	doing string
	err   error
}

func (e *feedError) Error() string { return e.doing + ": " + e.err.Error() }

// newBackoff returns the pauses after failures. Each is between three quarters and all of its bound.
func newBackoff() backoff.BackOff {
	return &backoff.ExponentialBackOff{
		InitialInterval:     backoffMin * 7 / 8,
		MaxInterval:         backoffMax * 7 / 8,
		RandomizationFactor: 1.0 / 7,
		Multiplier:          1.5,
	}
}

func (s *sender) run(ctx context.Context) {
	s.tally.subscribed.Store(false)
	s.tally.sending.Store(true)
	defer s.tally.sending.Store(false)
	defer s.unfed.end(s.hook.Name)
	defer s.failing.end(s.hook.Name)
	defer func() { s.connections.CloseIdleConnections() }()
	pauses := newBackoff()
	for ctx.Err() == nil {
		began := time.Now()
		err := s.attempt(ctx)
		s.tried = true
		if _, ok := errors.AsType[*feedError](err); ok && ctx.Err() == nil {
			s.noteUnfed(began, err)
			wait.Pause(ctx, min(pauses.NextBackOff(), feedBackoffMax))
			continue
		}
		s.unfed.end(s.hook.Name)
		s.warnedUnfed = false
		if err == nil || ctx.Err() != nil {
			s.failing.end(s.hook.Name)
			pauses.Reset()
			continue
		}
		s.failing.extend(s.hook.Name, began, "fails: "+err.Error())
		pause := pauses.NextBackOff()
		if refused, ok := errors.AsType[*refusal](err); ok {
			pause = max(pause, refused.retryAfter)
		}
		s.logger.Warn("a webhook has failed, and is tried again", "webhook", s.hook.Name, "in", pause.Round(time.Millisecond), "err", err)
		wait.Pause(ctx, pause)
	}
}

// noteUnfed records that PostgreSQL has failed an attempt, and warns once if that lasts. A short wait is normal at a first start,
// while the tables are created.
func (s *sender) noteUnfed(began time.Time, err error) {
	s.unfed.extend(s.hook.Name, began, "fails: "+err.Error())
	if waiting, _ := s.unfed.get(s.hook.Name); !s.warnedUnfed && time.Since(waiting.since) >= failingAfter {
		s.warnedUnfed = true
		s.logger.Warn("a webhook waits for PostgreSQL", "webhook", s.hook.Name, "err", err)
	}
}

// attempt delivers what follows the stored position, and moves that.
func (s *sender) attempt(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, feedTimeout+s.hook.Timeout)
	defer cancel()
	stored, err := s.feed.Position(ctx, s.hook.Name)
	if err != nil {
		return &feedError{"read its position", err}
	}
	titles, subscribed, err := s.subscription(ctx)
	if err != nil {
		return &feedError{"read its segments", err}
	}
	if s.tally.subscribed.Store(subscribed); !subscribed {
		return s.begin(ctx, stored)
	}
	after := cmp.Or(stored, s.reached)
	q := feed.Query{After: after, Segments: titles, Limit: cmp.Or(s.pending, s.batch, s.batchMax), Wait: pollFor}
	widens := !slices.Equal(titles, s.hook.Segments) && s.findThreshold(ctx) == nil // until then, the other segments go on
	if widens {
		q.Wait = 0
	}
	page, err := s.feed.Read(ctx, q)
	switch {
	case errors.Is(err, feed.ErrGone), errors.Is(err, feed.ErrCursor):
		err = s.sendLoss(ctx, after, err)
		page.Next = s.reset.to
	case err != nil:
		return &feedError{"read the feed", err}
	case widens && after >= s.threshold:
		return s.widen(ctx, stored, after, titles)
	case widens && len(page.Changes) == 0 && !page.More:
		return s.widen(ctx, stored, page.Next, titles)
	case len(page.Changes) > 0 && stored == "":
		// Without a position, nobody would notice if these events were deleted before the receiver took them.
		return s.move(ctx, stored, page.From)
	case len(page.Changes) > 0:
		err = s.sendChanges(ctx, page)
	case !page.More && (stored == "" || stored == page.Next):
		s.reached = page.Next
		return nil
	}
	if err != nil {
		return err
	}
	s.failing.end(s.hook.Name) // even if the position cannot be stored
	return s.move(ctx, stored, page.Next)
}

// move does nothing if another sender was faster: the next attempt goes on from that one's position.
func (s *sender) move(ctx context.Context, from, to string) error {
	if _, err := s.feed.Move(ctx, s.hook.Name, from, to); err != nil {
		return &feedError{"store its position", err}
	}
	s.reached, s.pending, s.reset = to, 0, reset{}
	return nil
}

func (s *sender) sendChanges(ctx context.Context, page feed.Page) error {
	if !s.tried { // it may have failed under the last leader for as long as these have waited
		s.failing.extend(s.hook.Name, time.Now().Add(-page.Age), "has not yet accepted the changes that were waiting when this node began to send")
	}
	s.pending = len(page.Changes)
	body, err := s.encode("changes", time.Unix(page.Changes[0].Time, 0), data{Changes: page.Changes})
	if err != nil {
		return err
	}
	began := time.Now()
	err = s.post(ctx, body)
	s.tally.count(len(page.Changes), err)
	s.resize(time.Since(began), err)
	return err
}

// resize fits the next batch to the outcome of a request. Batches grow again after a timeout, because an outage of the
// receiver would otherwise leave them at one event.
func (s *sender) resize(took time.Duration, err error) {
	refused, _ := errors.AsType[*refusal](err)
	half := s.pending / 2
	switch {
	case half > 0 && refused != nil && refused.status == http.StatusRequestEntityTooLarge:
		s.batchMax, s.batch, s.pending = half, half, 0
	case half > 0 && errors.Is(err, errTimeout):
		s.batch, s.pending, s.resized = half, 0, time.Now()
	case err == nil && s.pending == s.batch && (took < s.hook.Timeout/3 || time.Since(s.resized) > growAfter):
		s.batch, s.resized = min(2*s.batch, s.batchMax), time.Now()
	}
}

// sendLoss sends the reset that takes a webhook from a position that is gone to the end of the feed.
func (s *sender) sendLoss(ctx context.Context, from string, cause error) error {
	if s.reset.to == "" || s.reset.from != from {
		if from != feed.Anew { // then an operator has asked for it
			s.logger.Error("a webhook has lost changes, so its receiver is sent a reset message", "webhook", s.hook.Name, "err", cause)
			s.lost.set(s.hook.Name, time.Now(), "has missed changes that the feed no longer has")
			wait.Pause(ctx, recordWithin)
		}
		end, err := s.feed.Read(ctx, feed.Query{After: feed.Now, Limit: 1})
		if err != nil {
			return &feedError{"read the feed", err}
		}
		s.reset = reset{from: from, to: end.Next}
	}
	return s.sendReset(ctx, s.reset.to, detailLost)
}

// sendReset sends a reset, after which the webhook goes on from a cursor.
func (s *sender) sendReset(ctx context.Context, to, detail string) (err error) {
	if s.reset.to != to {
		s.reset = reset{to: to}
	}
	if s.reset.body == nil {
		if s.reset.body, err = s.encode("reset", time.Now(), data{Detail: detail}); err != nil {
			return err
		}
	}
	err = s.post(ctx, s.reset.body)
	s.tally.count(0, err)
	return err
}
