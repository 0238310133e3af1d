package client

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"
)

// Bounds of the requests that PutAll makes of a stream.
const (
	bulkRecordsMax = 10_000
	bulkBytesMax   = 1<<20 - 1 // nginx takes 1 MiB by default
	rejectionsMax  = 100
)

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

	Rejections []Rejection `json:"rejections"` // the reasons for the first 100 rejected records: see [Options.AllRejections]
	Version    Version     `json:"-"`          // the version of the whole stream, for [AtLeast]
}

// Rejection says why a membership was refused.
type Rejection struct {
	Record int64  `json:"record"`         // the record's position in the stream, from 1
	Reason string `json:"reason"`         // the explanation, for people
	Code   string `json:"code,omitempty"` // for programs, such as segments-full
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
	return c.writeAll(ctx, stream{}, changes)
}

// WriteHeld is [Client.WriteAll] for changes that the caller has held back since a time. Like those of a [Writer], they undo no
// erasure that has come since, for up to ten minutes.
func (c *Client) WriteHeld(ctx context.Context, since time.Time, changes iter.Seq[Change]) (BulkResult, error) {
	return c.writeAll(ctx, stream{taken: since}, changes)
}

func (c *Client) writeAll(ctx context.Context, s stream, changes iter.Seq[Change]) (BulkResult, error) {
	s.client, s.allRejections, s.bytesMax = c, c.options.AllRejections, bulkBytesMax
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

// addCounts adds the counts of one request to the total.
func (b *BulkResult) addCounts(result BulkResult) {
	b.Created += result.Created
	b.Renewed += result.Renewed
	b.Unchanged += result.Unchanged
	b.Expired += result.Expired
	b.Deleted += result.Deleted
	b.Absent += result.Absent
	b.Suppressed += result.Suppressed
	b.Superseded += result.Superseded
	b.Rejected += result.Rejected
}
