package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"
)

// followWaitDefault is below the timeouts of proxies: deploy/haproxy.cfg allows 20 seconds.
const followWaitDefault = 10 * time.Second

// CursorNow is the cursor after the latest event.
const CursorNow = "now"

// ErrGone means that the events after a cursor are no longer kept, or were lost. Match it with [errors.Is]. To start again,
// read a page after [CursorNow], list the members with [Linearizable], and follow the feed from that page's Next.
var ErrGone = errors.New("the feed no longer has the events after this cursor")

// Event is one change of a watched segment.
type Event struct {
	// EventID is unique, and greater, as text, than that of every event before it.
	EventID string      `json:"id"`
	Time    UnixSeconds `json:"time"`             // the time of the write or the expiry
	ID      string      `json:"ID"`               // the user's ID
	Segment string      `json:"segment"`          // the segment's title
	Change  string      `json:"change"`           // entered, left, or erased: the reader must forget the user
	Reason  string      `json:"reason,omitempty"` // why the user left: removed, expired, emptied or replaced
}

// ChangesQuery says which events to read. The zero value begins at the oldest event that is kept.
type ChangesQuery struct {
	After    string        // the cursor to read after: a [ChangesPage.Next], or [CursorNow]
	Segments []string      // the titles to read; empty: all segments that the token covers
	Limit    int           // the most events in a page, up to 10,000; 0: 1,000
	Wait     time.Duration // how long to wait for an event, in whole seconds up to 60. The wait is added to [Options.AttemptTimeout]

	// With Change or Newest, and in a download, users who were erased later are left out, and erasures come only if Change
	// asks for them. To maintain a copy of a segment, use none of the three.
	Change string      // only the events with this [Event.Change]
	Since  UnixSeconds // only the events from this time on
	Newest bool        // newest events first; After then leads to older events. Not for [Client.Follow]

	// AllowIncomplete makes [Client.DownloadChanges] return what PostgreSQL has, without waiting for the latest writes.
	AllowIncomplete bool
}

// ChangesPage is one page of the feed of changes.
type ChangesPage struct {
	Changes []Event `json:"changes"`
	Next    string  `json:"next"` // the cursor to store once Changes are handled, even if Changes is empty
	More    bool    `json:"more"` // the feed goes on after Next
}

// Changes returns one page of the feed of changes. A token needs the role members. See [Client.Watch] and [ErrGone].
func (c *Client) Changes(ctx context.Context, q ChangesQuery) (ChangesPage, error) {
	return c.changes(ctx, q, c.options.RetriesMax)
}

// Follow yields the pages of the feed as they come: the first without waiting, then each page that moves the cursor. A caller
// that stores Next after it has handled a page, and resumes from there, misses no event.
//
// While nodes or PostgreSQL are down, Follow keeps trying, whatever [Options.RetriesMax] says, and calls [Options.Waiting].
// The sequence ends only with an error: the context's error, [ErrGone], or an error that the client never retries. A Wait of 0
// means 10 seconds.
func (c *Client) Follow(ctx context.Context, q ChangesQuery) iter.Seq2[ChangesPage, error] {
	return func(yield func(ChangesPage, error) bool) {
		if q.Newest {
			yield(ChangesPage{}, errors.New("follow the changes: Follow reads the oldest events first, so the query must not ask for the newest first"))
			return
		}
		next := q
		next.Wait = 0 // a wait after CursorNow that is retried would begin at a later now
		for first := true; ; first = false {
			page, err := c.awaitChanges(ctx, next)
			if err != nil {
				yield(ChangesPage{}, err)
				return
			}
			if (first || page.Next != next.After) && !yield(page, nil) {
				return
			}
			next.After, next.Wait = page.Next, cmp.Or(q.Wait, followWaitDefault)
		}
	}
}

// awaitChanges asks for a page in as many rounds as it takes.
func (c *Client) awaitChanges(ctx context.Context, q ChangesQuery) (ChangesPage, error) {
	for retry := 0; ; retry++ {
		page, err := c.changes(ctx, q, 0)
		var failed *failure
		if !errors.As(err, &failed) || !failed.worthRepeating(request{}) {
			return page, err
		}
		if ctx.Err() != nil || !c.wait(ctx, err, min(pause(retry, []error{err}), c.options.RetryWaitMax)) {
			<-ctx.Done() // its deadline is nearer than the next round
			return page, fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// DownloadChanges streams all events of a query as a file. Leave Limit and Wait unset. The caller must close the file. Only a
// complete file ends with [io.EOF]. See also [ErrGone].
func (c *Client) DownloadChanges(ctx context.Context, q ChangesQuery, f Format) (file io.ReadCloser, err error) {
	r := q.request()
	f.ask(&r)
	_, err = c.do(ctx, r, &file)
	return file, markGone(err)
}

func (c *Client) changes(ctx context.Context, q ChangesQuery, retriesMax int) (page ChangesPage, err error) {
	_, err = c.rounds(ctx, q.request(), &page, retriesMax)
	return page, markGone(err)
}

func (q ChangesQuery) request() request {
	r := request{doing: "read the changes", method: http.MethodGet, path: "/changes", wait: max(q.Wait, 0)}
	r.query = url.Values{"segment": q.Segments}
	give(r.query, "after", q.After)
	give(r.query, "limit", q.Limit)
	length("wait", q.Wait)(&r)
	give(r.query, "change", q.Change)
	give(r.query, "since", int64(q.Since))
	give(r.query, "allow_incomplete", q.AllowIncomplete)
	if q.Newest {
		r.query.Set("order", "newest")
	}
	return r
}

func markGone(err error) error {
	if hasStatus(err, http.StatusGone) {
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	return err
}
