package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"headcount/client"
	"headcount/internal/wait"
)

var errSegmentsFull = errors.New("there is no room for one more segment: raise cluster.segments_max, or empty a segment")

// post writes entries. Its result has all rejections. Several goroutines may call it.
func (m *importer) post(ctx context.Context, entries []entry, read time.Time) (client.BulkResult, error) {
	for !m.o.FullSpeed && m.pace.isAhead() && ctx.Err() == nil {
		m.waits(errAhead, 0)
		wait.Pause(ctx, askEvery/5)
	}
	result, err := m.writeAll(ctx, read, func(yield func(client.Change) bool) {
		for _, e := range entries {
			e.Segment = cmp.Or(m.standIn, e.Segment)
			if !yield(e.Change) {
				return
			}
		}
	})
	if err != nil {
		return result, fmt.Errorf("%s to %s: %w", entries[0].place, entries[len(entries)-1].place, err)
	}
	m.pace.note(result.Version, len(entries))
	m.goesOn()
	if m.o.Replace && slices.ContainsFunc(result.Rejections, isSegmentsFull) {
		return result, errSegmentsFull
	}
	return result, nil
}

// count adds what became of a batch to the total, and reports its rejections.
func (m *importer) count(b *batch) error {
	m.total.Version = m.total.Version.Merge(b.result.Version)
	m.total.Created += b.result.Created
	m.total.Renewed += b.result.Renewed
	m.total.Unchanged += b.result.Unchanged
	m.total.Expired += b.result.Expired
	m.total.Deleted += b.result.Deleted
	m.total.Absent += b.result.Absent
	m.total.Suppressed += b.result.Suppressed
	m.total.Superseded += b.result.Superseded
	for _, r := range b.result.Rejections {
		e := b.entries[r.Record-1]
		m.rejected(e, r.Code)
		if err := m.refuse(e, reasonFor(e, r)); err != nil {
			return err
		}
	}
	m.advance(len(b.entries))
	return nil
}
