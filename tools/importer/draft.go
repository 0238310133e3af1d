package importer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"headcount/client"
	"headcount/internal/errcode"
	"headcount/tools/source"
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

// beginDraft has the records that follow go to a new draft for a segment.
func (m *importer) beginDraft(segment string) {
	m.draft = m.unusedDraft(segment)
	m.written[segment], m.written[m.draft] = true, true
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

var errNoRoomForDraft = errors.New("there is no room for one more segment: raise cluster.segments_max, or empty a segment")

// replaceWithOwnDraft is for a cluster without uploads. It undoes what others have written to the segment meanwhile.
func (m *importer) replaceWithOwnDraft(ctx, requests context.Context, lists *lists, title string) error {
	m.beginDraft(title)
	err := m.fillDraft(ctx, requests, func(take func(*source.Found) error) error { return lists.readStanding(title, take) })
	if err == nil {
		err = m.putInPlace(requests, title)
	}
	if left := m.discard(ctx); left != nil {
		return fmt.Errorf("%s\n%w", err.Error(), left) // whatever the first was, the import stops
	}
	return err
}

// putInPlace has the draft replace a segment.
func (m *importer) putInPlace(ctx context.Context, title string) error {
	draft := m.draft
	change, err := m.compare(ctx, title, func() (uint64, error) { return m.countDraft(ctx, draft) })
	if err != nil {
		return err
	}
	written, err := m.headcount.Replace(ctx, title, draft)
	m.pace.note(written.Version, 0)
	problem, _ := errors.AsType[*client.Problem](err)
	noDraft := problem != nil && problem.Status == http.StatusNotFound
	switch refused := errors.Is(err, client.ErrNotApplied); {
	case refused && noDraft:
		return errNobodyLeft
	case refused:
		return err
	}
	m.draft = ""                // to empty it while shards rename it would leave a part of the list
	if err != nil && !noDraft { // else an earlier attempt has used it
		return fmt.Errorf("%w; if headcount count still lists %q in a minute, it has not replaced the segment: remove it with headcount empty", err, draft)
	}
	m.goesOn()
	m.tellReplaced(change)
	return nil
}

// discard removes the draft, if there is one.
func (m *importer) discard(ctx context.Context) error {
	draft := m.draft
	if m.draft = ""; draft == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), tidyTimeout)
	defer cancel()
	if _, err := m.headcount.Empty(ctx, draft); err != nil {
		return fmt.Errorf("the unfinished list %q may still exist as a segment, and would show in counts and lookups: remove that segment with headcount empty: %w", draft, err)
	}
	return nil
}
