package client

import (
	"context"
	"fmt"
	"net/http"
)

// Watch is a segment whose changes are in the feed.
type Watch struct {
	Title string      `json:"title"`
	Since UnixSeconds `json:"since"` // when the watch began

	Warning string `json:"warning,omitempty"` // set only by [Client.Watch]: see [Options.Warned]
}

// ChangesDay counts the events of a segment on a day in UTC.
type ChangesDay struct {
	At      UnixSeconds `json:"at"` // the day's first second
	Entered uint64      `json:"entered"`
	Left    uint64      `json:"left"`
}

// Watch starts the feed of changes for a segment, unless the segment is watched already. Every write made after Watch returns
// produces its events. Existing members produce no event until they leave.
func (c *Client) Watch(ctx context.Context, title string) (Watch, error) {
	var w Watch
	_, err := c.do(ctx, aboutWatch("watch", http.MethodPut, title), &w)
	return w, err
}

// Unwatch ends the feed of changes for a segment. It also succeeds if the segment is not watched.
func (c *Client) Unwatch(ctx context.Context, title string) error {
	_, err := c.do(ctx, aboutWatch("unwatch", http.MethodDelete, title), nil)
	return err
}

// Watches returns the watched segments that the token covers, sorted by title.
func (c *Client) Watches(ctx context.Context, options ...ReadOption) ([]Watch, error) {
	var reply struct{ Watches []Watch }
	r := request{doing: "list the watched segments", method: http.MethodGet, path: "/watches"}
	_, err := c.do(ctx, r.with(options), &reply)
	return reply.Watches, err
}

// ChangesPerDay returns how many users have entered and left a segment on each day, oldest first. It leaves out days without
// changes, and returns at most 90 days. If the segment is not watched (see [Client.Watch]), the error has a [*Problem] with
// status 404.
func (c *Client) ChangesPerDay(ctx context.Context, title string, options ...ReadOption) ([]ChangesDay, error) {
	var reply struct{ Days []ChangesDay }
	_, err := c.do(ctx, aboutWatch("count the changes of", http.MethodGet, title).with(options), &reply)
	return reply.Days, err
}

func aboutWatch(verb, method, title string) request {
	return request{doing: fmt.Sprintf("%s %q", verb, title), method: method, path: "/segments/" + escape(title) + "/watch"}
}
