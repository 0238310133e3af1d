package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// batchSender sends the batches of a [Writer], and reports the changes that fail. One goroutine uses it.
type batchSender struct {
	client  *Client
	options WriterOptions

	// patientSince is when the present batch began, or when the cluster last answered a batch, whichever is later. So a
	// cluster that is only slow costs no change, and during an outage each batch is given up at the same age.
	patientSince time.Time
	version      Version // of the present batch
}

// send returns when each change of the batch is committed or reported. The version covers the committed changes.
func (s *batchSender) send(ctx context.Context, b *batch) Version {
	if b.begun.After(s.patientSince) {
		s.patientSince = b.begun
	}
	s.version = nil
	s.post(ctx, b.changes, false)
	return s.version
}

// post sends changes in one request, or in several if need be. sentBefore says that they may have been applied already.
func (s *batchSender) post(ctx context.Context, changes []Change, sentBefore bool) {
	r, repeated := s.request(changes), false
	r.repeated = &repeated
	result, err := s.client.postLines(ctx, r, int64(len(changes)))
	if problem := problemIn(err); problem != nil && problem.Status == http.StatusRequestEntityTooLarge && len(changes) > 1 {
		for half := range slices.Chunk(changes, (len(changes)+1)/2) {
			s.post(ctx, half, sentBefore || repeated)
		}
		return
	}
	if err != nil {
		var failed *failure
		if sentBefore && errors.As(err, &failed) {
			failed.outcome = ErrUnknown
		}
		s.failAll(changes, err)
		return
	}
	s.patientSince = time.Now()
	s.version = s.version.Merge(result.Version)

	// A reply names only the first rejections. To learn of the others, the rest is sent again in pieces that small.
	rest := s.reportRejections(changes, result.Rejections)
	switch {
	case result.Rejected <= int64(len(result.Rejections)):
	case len(rest) < len(changes):
		for piece := range slices.Chunk(rest, len(result.Rejections)) {
			s.post(ctx, piece, true)
		}
	default:
		s.failAll(changes, &failure{doing: r.doing, outcome: ErrUnknown, lastRound: []error{errors.New("the reply does not say which records were rejected")}})
	}
}

func (s *batchSender) request(changes []Change) request {
	var body []byte
	var all effects
	for _, c := range changes {
		body, _ = c.appendTo(body) // the writer has checked the names
		body = append(body, '\n')
		all |= c.effects()
	}
	r := postingLines(fmt.Sprintf("write a batch of %d changes", len(changes)), body, all)
	r.retryUntil = s.patientSince.Add(s.options.RetryFor)
	return r
}

// reportRejections passes the rejected changes to Failed, and returns the changes that come after the last rejection.
func (s *batchSender) reportRejections(changes []Change, rejections []Rejection) (rest []Change) {
	var last int64
	for _, r := range rejections {
		if r.Record <= last || r.Record > int64(len(changes)) {
			continue // no node says that
		}
		last = r.Record
		problem := &Problem{Status: http.StatusBadRequest, Code: r.Code, Detail: r.Reason}
		s.options.Failed(changes[last-1], notSent("write a change", problem))
	}
	return changes[last:]
}

func (s *batchSender) failAll(changes []Change, err error) {
	for _, c := range changes {
		s.options.Failed(c, err)
	}
}
