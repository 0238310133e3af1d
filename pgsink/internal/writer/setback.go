package writer

import (
	"context"
	"fmt"
	"slices"

	"headcount/pg/feed"
	"headcount/pg/pglayout"
)

// When PostgreSQL is set back, a webhook goes on from the position that is restored, because the same writes give the same events
// again. A job does not: it leaves out a user whose erasure overtakes it, so a receiver that has had that user from the lost
// run would keep them. Webhooks therefore get a reset if a job on a watched segment may run a second time.

// NoteSetBack records whether PostgreSQL has lost writes, for [Writer.OwesReset]. Call it after [Cursor.Open], with an acked
// that was read before Open. reach bounds what any leader has flushed.
func (w *Writer) NoteSetBack(ctx context.Context, acked uint64, reach func(context.Context) (uint64, error)) error {
	if !w.Cursor.compared { // later, the cursor is behind for as long as the same loss is being repaired
		w.Cursor.compared, w.Cursor.wentBack = true, w.Cursor.Position().At.Index() < acked
	}
	if !w.Cursor.wentBack {
		return nil
	}
	index, err := reach(ctx)
	if err != nil {
		return fmt.Errorf("find what PostgreSQL may have lost: %w", err)
	}
	w.Cursor.wentBack, w.Cursor.lostUntil = false, index
	return nil
}

// OwesReset reports whether [Writer.ResetWebhooks] is due.
func (w *Writer) OwesReset() bool {
	return slices.ContainsFunc(w.Cursor.Position().Aside.Jobs, func(j pglayout.Job) bool {
		return j.Entry <= w.Cursor.lostUntil && slices.ContainsFunc(j.Titles, w.Watches().Has)
	})
}

// ResetWebhooks commits a flush that discards the positions of the webhooks.
func (w *Writer) ResetWebhooks(ctx context.Context) error {
	err := w.Write(ctx, Flush{To: w.Cursor.Position(), FeedSQL: feed.SQLResetWebhooks})
	if err == nil {
		w.Cursor.lostUntil = 0
	}
	return err
}
