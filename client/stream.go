package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"time"
)

var newline = []byte("\n")

// stream sends lines of records in bulk requests, for one WriteAll or one round of a [Writer].
type stream struct {
	client        *Client
	upload        string    // the upload's ID; "": none
	sendBy, taken time.Time // see [request]
	allRejections bool      // see [Options.AllRejections]
	effects       effects   // of the lines that are sent next
	bytesMax      int       // of the next requests' bodies, unless one record alone has more

	total    BulkResult
	sent     int64 // the records up to this one are committed or rejected
	doubtful int64 // the further records up to this one may have been applied
}

// send sends whole lines, and stops at the first request that fails.
func (s *stream) send(ctx context.Context, lines []byte) error {
	return s.sendCounting(ctx, lines, &s.total)
}

// sendCounting is [stream.send], but adds the counts of the replies to counts. It makes the requests smaller if a node or a
// proxy refuses one as too large.
func (s *stream) sendCounting(ctx context.Context, lines []byte, counts *BulkResult) error {
	for len(lines) > 0 {
		body := s.first(lines)
		records := int64(bytes.Count(body, newline))
		result, err := s.post(ctx, body, records)
		if problem := problemIn(err); problem != nil && problem.Status == http.StatusRequestEntityTooLarge && records > 1 {
			s.bytesMax = len(body) / 2
			continue
		}
		if err != nil {
			return err
		}
		counts.addCounts(result)
		s.note(result)
		if s.allRejections && result.Rejected > int64(len(result.Rejections)) {
			if err := s.findRejections(ctx, body, records, result); err != nil {
				return err
			}
		} else {
			s.sent += records
		}
		lines = lines[len(body):]
	}
	return nil
}

// findRejections learns of the rejections that the reply to a body has not named. It sends the records behind the last
// named one again, in pieces that have about as many rejections as a reply names.
func (s *stream) findRejections(ctx context.Context, body []byte, records int64, reply BulkResult) error {
	named := int64(len(reply.Rejections))
	last := reply.Rejections[named-1].Record
	s.doubtful = max(s.doubtful, s.sent+records)
	s.sent += last
	perPiece := max((records-last)*named/(reply.Rejected-named), 1)
	for _, rest := cutLines(body, last); len(rest) > 0; {
		var piece []byte
		piece, rest = cutLines(rest, perPiece)
		if err := s.sendCounting(ctx, piece, new(BulkResult)); err != nil { // the first reply has counted them
			return err
		}
	}
	return nil
}

// cutLines cuts after n lines, or at the end.
func cutLines(lines []byte, n int64) (before, after []byte) {
	after = lines
	for range n {
		_, after, _ = bytes.Cut(after, newline)
	}
	return lines[:len(lines)-len(after)], after
}

// first returns as many of the lines as a request may have, and at least one.
func (s *stream) first(lines []byte) []byte {
	if len(lines) <= s.bytesMax {
		return lines
	}
	end := max(bytes.LastIndex(lines[:s.bytesMax], newline), bytes.Index(lines, newline))
	return lines[:end+1]
}

// note keeps the version and the rejections of the request that begins after the records sent.
func (s *stream) note(result BulkResult) {
	s.total.Version = s.total.Version.Merge(result.Version)
	for _, rejection := range result.Rejections {
		if s.allRejections || len(s.total.Rejections) < rejectionsMax {
			rejection.Record += s.sent
			s.total.Rejections = append(s.total.Rejections, rejection)
		}
	}
}

// post sends one request, which begins after the records sent. Its error is a [*failure].
func (s *stream) post(ctx context.Context, body []byte, records int64) (BulkResult, error) {
	r := posting(fmt.Sprintf("put records %d to %d", s.sent+1, s.sent+records), "application/x-ndjson", body, s.effects)
	r.bulk, r.sendBy, r.taken = true, s.sendBy, s.taken
	if s.upload != "" {
		query := url.Values{"upload": {s.upload}}
		maps.Copy(query, r.query)
		r.query = query
	}
	result, err := s.client.postLines(ctx, r, records)
	if err == nil && s.allRejections && !result.namesRejectionsAmong(records) {
		err = &failure{doing: r.doing, outcome: ErrUnknown, lastRound: []error{errors.New("the reply does not say which records were rejected")}}
	}
	var failed *failure
	switch {
	case errors.Is(err, ErrUnknown):
		s.doubtful = max(s.doubtful, s.sent+records)
	case s.sent < s.doubtful && errors.As(err, &failed):
		failed.outcome = ErrUnknown
	}
	return result, err
}

// postLines sends a bulk request with the given number of records. It returns no error if all records are rejected.
func (c *Client) postLines(ctx context.Context, r request, records int64) (BulkResult, error) {
	var result BulkResult
	header, err := c.do(ctx, r, &result)
	var problem *Problem
	if errors.As(err, &problem) && (problem.Status == http.StatusBadRequest || problem.Status == http.StatusForbidden) &&
		problem.bulk != nil && problem.bulk.Rejected == records {
		return *problem.bulk, nil
	}
	if err != nil {
		return BulkResult{}, err
	}
	result.Version, err = ParseVersion(header.Get(headerVersion))
	if err != nil {
		return BulkResult{}, &failure{doing: r.doing, outcome: ErrUnknown, lastRound: []error{err}}
	}
	return result, nil
}

// namesRejectionsAmong reports whether a reply names its first rejections as a node does: in order, and among so many records.
func (b BulkResult) namesRejectionsAmong(records int64) bool {
	var last int64
	for _, r := range b.Rejections {
		if r.Record <= last || r.Record > records {
			return false
		}
		last = r.Record
	}
	return b.Rejected == 0 || last > 0
}
