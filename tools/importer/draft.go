package importer

import (
	"context"
	"fmt"
	"time"

	"headcount/client"
	"headcount/internal/errcode"
)

// tidyTimeout bounds the wait for a request that is under way at an interruption, and for the removal of a draft.
const tidyTimeout = 10 * time.Second

// lingering returns a context that ends a while after ctx. A request that was cut off could still be applied later,
// and make a draft again that has been removed. Nodes of earlier releases would keep that.
func lingering(ctx context.Context, while time.Duration) (context.Context, func()) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(while, cancel) })
	return later, func() { stop(); cancel() }
}

// unusedDraft returns the title of a new draft for a segment.
func (m *importer) unusedDraft(segment string) (title string) {
	title, m.nextDraft = m.nextDraft.Title(segment), m.nextDraft.Next()
	return title
}

// tryReplacing finds out whether a token or a proxy forbids replacing, before there is a draft that could not be removed
// either. It offers a draft without members, which a node refuses with a code of its own.
func (m *importer) tryReplacing(ctx context.Context, title string) error {
	_, err := m.headcount.Replace(ctx, title, m.unusedDraft(title))
	if err == nil || hasCode(err, errcode.NoSuchSegment) {
		return nil
	}
	return interrupted(ctx, fmt.Errorf("testing whether a replacement is allowed, before the upload: %w", err))
}

// fillDraft writes the records that read gives. It begins no request after ctx has ended.
func (m *importer) fillDraft(ctx, requests context.Context, read reading) error {
	w := window{
		post: func(entries []entry) (client.BulkResult, error) {
			if err := ctx.Err(); err != nil {
				return client.BulkResult{}, err
			}
			return m.post(requests, entries)
		},
		settle: func(b *batch) error {
			if err := m.count(b); err != nil || m.refused == 0 {
				return err
			}
			return fmt.Errorf("refused records: %d, and there may be more", m.refused)
		},
	}
	return interrupted(ctx, w.close(read(w.add)))
}
