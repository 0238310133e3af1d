package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
)

// Bounds of the requests that PutAll makes of a stream.
const (
	bulkRecordsMax = 10_000
	bulkBytesMax   = 1<<20 - 1 // nginx takes 1 MiB by default
	rejectionsMax  = 100
)

var newline = []byte("\n")

// BulkResult counts the records of a bulk write by their outcome. The fields from Created to Superseded each count the records
// with the [Status] of that name.
type BulkResult struct {
	Created    int64 `json:"created"`
	Renewed    int64 `json:"renewed"`
	Unchanged  int64 `json:"unchanged"`
	Expired    int64 `json:"expired"`
	Deleted    int64 `json:"deleted"`
	Absent     int64 `json:"absent"`
	Suppressed int64 `json:"suppressed"`
	Superseded int64 `json:"superseded"`
	Rejected   int64 `json:"rejected"` // the invalid records, which were not applied and would be rejected again

	Rejections []Rejection `json:"rejections"` // the reasons for the first 100 rejected records
	Version    Version     `json:"-"`          // the version of the whole stream, for [AtLeast]
}

// Rejection says why a membership was refused.
type Rejection struct {
	Record int64  `json:"record"`         // the record's position in the stream, from 1
	Reason string `json:"reason"`         // the explanation, for people
	Code   string `json:"code,omitempty"` // for programs, such as segments-full; "" from a node before release 0.7.0
}

// PutAll puts a stream of memberships, in sequential requests of at most 10,000 records. A rejected membership is counted in
// the result and does not stop the stream. A failed request does: the result then covers the earlier requests, and the error
// names the records of the failed request. If the error matches [ErrUnknown], some of those records may have been applied.
//
// A request that is too large for a node or a proxy (413) is sent again in smaller ones.
//
// PutAll sends nothing until a request is full or the stream has ended. For events that arrive over time, use a [Writer].
func (c *Client) PutAll(ctx context.Context, memberships iter.Seq[Membership]) (BulkResult, error) {
	return c.WriteAll(ctx, func(yield func(Change) bool) {
		memberships(func(m Membership) bool { return yield(Change{Membership: m}) })
	})
}

// WriteAll is like [Client.PutAll], but the stream may also end memberships. The changes take effect in the order of the
// stream, unless they have an [Order] of their own. To keep that order, WriteAll may have to wait: see "Order" in the package
// comment.
func (c *Client) WriteAll(ctx context.Context, changes iter.Seq[Change]) (BulkResult, error) {
	return c.writeAll(ctx, "", changes)
}

func (c *Client) writeAll(ctx context.Context, upload string, changes iter.Seq[Change]) (BulkResult, error) {
	s := stream{client: c, upload: upload, bytesMax: bulkBytesMax}
	var (
		body, line []byte
		records    int64 // in body
		err        error
	)
	for m := range changes {
		if line, err = m.appendTo(line[:0]); err != nil {
			err = fmt.Errorf("record %d: %w", s.sent+records+1, err)
			return s.total, notSent(fmt.Sprintf("put records %d to %d", s.sent+1, s.sent+records+1), err)
		}
		if records == bulkRecordsMax || records > 0 && (len(body)+len(line) >= s.bytesMax || (m.effects()^s.effects)&isOrdered != 0) {
			if err := s.send(ctx, body); err != nil {
				return s.total, err
			}
			body, records, s.effects = nil, 0, 0 // a new buffer: net/http may still read the old buffer after the reply
		}
		if records == bulkRecordsMax/100 { // append grows by a quarter, and would copy a full body four times
			body = slices.Grow(body, min(105*len(body), s.bytesMax))
		}
		body = append(append(body, line...), '\n')
		records, s.effects = records+1, s.effects|m.effects()
	}
	err = s.send(ctx, body)
	return s.total, err
}

// stream is the state of one WriteAll across its requests.
type stream struct {
	client   *Client
	upload   string // the upload's ID; "": none
	total    BulkResult
	sent     int64   // records of the requests before
	effects  effects // of the lines that are sent next
	bytesMax int     // of the next requests' bodies, unless one record alone has more
}

// send sends whole lines, in smaller requests if a node or a proxy refuses a request as too large.
func (s *stream) send(ctx context.Context, lines []byte) error {
	for len(lines) > 0 {
		body := s.first(lines)
		records := int64(bytes.Count(body, newline))
		result, err := s.putRecords(ctx, records, body)
		var problem *Problem
		if errors.As(err, &problem) && problem.Status == http.StatusRequestEntityTooLarge && records > 1 {
			s.bytesMax = len(body) / 2
			continue
		}
		if err != nil {
			return err
		}
		s.total.add(result, s.sent)
		s.sent += records
		lines = lines[len(body):]
	}
	return nil
}

// first returns as many of the lines as a request may have, and at least one.
func (s *stream) first(lines []byte) []byte {
	if len(lines) <= s.bytesMax {
		return lines
	}
	end := max(bytes.LastIndex(lines[:s.bytesMax], newline), bytes.Index(lines, newline))
	return lines[:end+1]
}

// putRecords sends one request of the stream, which begins after the records sent.
func (s *stream) putRecords(ctx context.Context, records int64, body []byte) (BulkResult, error) {
	r := postingLines(fmt.Sprintf("put records %d to %d", s.sent+1, s.sent+records), body, s.effects)
	if s.upload != "" {
		query := url.Values{"upload": {s.upload}}
		maps.Copy(query, r.query)
		r.query = query
	}
	return s.client.postLines(ctx, r, records)
}

// postingLines returns the bulk request that posts lines of records.
func postingLines(doing string, body []byte, e effects) request {
	r := posting(doing, "application/x-ndjson", body, e)
	r.bulk = true
	return r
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

// add adds the result of one request to the total. sent is the number of records before that request.
func (b *BulkResult) add(result BulkResult, sent int64) {
	b.Created += result.Created
	b.Renewed += result.Renewed
	b.Unchanged += result.Unchanged
	b.Expired += result.Expired
	b.Deleted += result.Deleted
	b.Absent += result.Absent
	b.Suppressed += result.Suppressed
	b.Superseded += result.Superseded
	b.Rejected += result.Rejected
	b.Version = b.Version.Merge(result.Version)
	for _, rejection := range result.Rejections {
		if len(b.Rejections) == rejectionsMax {
			return
		}
		rejection.Record += sent
		b.Rejections = append(b.Rejections, rejection)
	}
}
