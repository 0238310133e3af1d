package importer

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"headcount/client"
	"headcount/internal/schema"
	"headcount/tools/internal/source"
)

func (m *importer) write(ctx context.Context, batch []source.Found) error {
	result, err := m.put(ctx, batch)
	if err != nil {
		return err
	}
	return m.count(ctx, batch, result)
}

// count adds what became of a batch to the total, and reports its rejections.
func (m *importer) count(ctx context.Context, batch []source.Found, result client.BulkResult) error {
	m.total.Created += result.Created
	m.total.Renewed += result.Renewed
	m.total.Unchanged += result.Unchanged
	m.total.Expired += result.Expired
	m.total.Deleted += result.Deleted
	m.total.Absent += result.Absent
	m.total.Suppressed += result.Suppressed
	return m.refuseAll(ctx, batch, result)
}

func (m *importer) put(ctx context.Context, batch []source.Found) (client.BulkResult, error) {
	result, err := m.headcount.WriteAll(ctx, m.changes(batch))
	if err != nil {
		return result, fmt.Errorf("%s to %s: %w", batch[0].Place, batch[len(batch)-1].Place, err)
	}
	m.waiting.over()
	return result, nil
}

func (m *importer) changes(batch []source.Found) iter.Seq[client.Change] {
	return func(yield func(client.Change) bool) {
		for _, f := range batch {
			f.Segment = cmp.Or(m.draft, f.Segment)
			if !yield(client.Change{Membership: f.Membership, Remove: f.Remove}) {
				return
			}
		}
	}
}

// refuseAll reports the records of a batch that the cluster has rejected. A reply names at most
// 100, so a batch with more is posted again in halves, which changes nothing else.
func (m *importer) refuseAll(ctx context.Context, batch []source.Found, result client.BulkResult) error {
	if result.Rejected > int64(len(result.Rejections)) {
		for half := range slices.Chunk(batch, (len(batch)+1)/2) {
			result, err := m.put(ctx, half)
			if err != nil {
				return err
			}
			if err := m.refuseAll(ctx, half, result); err != nil {
				return err
			}
		}
		return nil
	}
	for _, r := range result.Rejections {
		if r.Record < 1 || r.Record > int64(len(batch)) {
			return fmt.Errorf("the cluster rejects record %d of %d", r.Record, len(batch))
		}
		if err := m.refuse(batch[r.Record-1], reasonForSource(r.Reason)); err != nil {
			return err
		}
	}
	return nil
}

// reasonForSource leaves out of the cluster's reason what is true only of the request: the key and the offset.
func reasonForSource(reason string) string {
	if i := strings.LastIndex(reason, " (at byte "); i >= 0 {
		reason = reason[:i]
	}
	if rest, ok := strings.CutPrefix(reason, schema.KeyExpiry+" "); ok {
		return "its expiry " + rest
	}
	return reason
}
