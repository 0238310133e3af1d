package importer

import (
	"context"
	"fmt"
	"time"

	"headcount/client"
	"headcount/internal/draft"
	"headcount/internal/errcode"
)

// tidyTimeout bounds the wait for a request that is under way at an interruption, and for the end of the upload.
const tidyTimeout = 10 * time.Second

// lingering returns a context that ends a while after ctx, so that a request that is under way gets its answer.
func lingering(ctx context.Context, while time.Duration) (context.Context, func()) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(while, cancel) })
	return later, func() { stop(); cancel() }
}

// unusedTitle returns a title that no segment has, and that lies within every prefix within which a segment lies.
func unusedTitle(segment string) string { return draft.First().Title(segment) }

// tryReplacing finds out whether a token or a proxy forbids replacing, before a list is sent in vain. It offers a segment
// without members, which a node refuses with a code of its own.
func (m *importer) tryReplacing(ctx context.Context, title string) error {
	_, err := m.headcount.Replace(ctx, title, unusedTitle(title))
	if err == nil || hasCode(err, errcode.NoSuchSegment) {
		return nil
	}
	return interrupted(ctx, fmt.Errorf("testing whether a replacement is allowed, before the upload: %w", err))
}

// fillDraft writes the records that read gives. It begins no request after ctx has ended.
func (m *importer) fillDraft(ctx, requests context.Context, read reading) error {
	w := window{
		post: func(entries []entry, read time.Time) (client.BulkResult, error) {
			if err := ctx.Err(); err != nil {
				return client.BulkResult{}, err
			}
			return m.post(requests, entries, read)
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
