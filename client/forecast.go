package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

// Points is the count of a segment over time, in ascending order.
type Points struct {
	Title  string  `json:"title"`
	Points []Point `json:"points"`
}

// Point is the count of a segment at one instant.
type Point struct {
	At         UnixSeconds `json:"at"`
	UsersCount uint64      `json:"usersCount"`
	CountedAt  UnixSeconds `json:"countedAt,omitempty"` // when a tick that was late was counted, otherwise 0
}

// Overlap holds the sizes of some segments, of their intersection and of their union.
type Overlap struct {
	Segments     []SegmentCount `json:"segments"`     // in the order asked for
	Intersection uint64         `json:"intersection"` // users who are in all of the segments
	Union        uint64         `json:"union"`        // users who are in any of the segments
}

// Until sets the end of a forecast. The default is 14 days from now.
func Until(s UnixSeconds) ReadOption { return instant("until", s) }

// Step sets the interval between the points of a forecast, in whole seconds. The default is one day. A forecast has at most
// 1,000 points.
func Step(d time.Duration) ReadOption { return length("step", d) }

// From limits a history to the points at or after an instant.
func From(s UnixSeconds) ReadOption { return instant("from", s) }

// To limits a history to the points at or before an instant.
func To(s UnixSeconds) ReadOption { return instant("to", s) }

func length(name string, d time.Duration) ReadOption {
	return func(r *request) { r.query.Set(name, strconv.FormatFloat(d.Seconds(), 'f', -1, 64)) }
}

func instant(name string, s UnixSeconds) ReadOption {
	return func(r *request) { r.query.Set(name, strconv.FormatInt(int64(s), 10)) }
}

// CountsAt returns the counts that all segments will have at a present or future instant if no membership is renewed. The
// largest count comes first, and ties are sorted by title.
func (c *Client) CountsAt(ctx context.Context, at UnixSeconds, options ...ReadOption) ([]SegmentCount, error) {
	var counts []SegmentCount
	r := request{doing: fmt.Sprintf("read all counts at %d", at), method: http.MethodGet, path: "/segments/count"}.with(options)
	instant("at", at)(&r)
	_, err := c.do(ctx, r, &counts)
	return counts, err
}

// Forecast returns how many of a segment's users are still in it at each step, if
// nobody renews. The first point is now. See [Until] and [Step].
func (c *Client) Forecast(ctx context.Context, title string, options ...ReadOption) (Points, error) {
	return c.points(ctx, "forecast", title, options)
}

// History returns a segment's count at each tick that the cluster has kept. See [From] and [To].
func (c *Client) History(ctx context.Context, title string, options ...ReadOption) (Points, error) {
	return c.points(ctx, "history", title, options)
}

// DownloadHistory streams the history of all segments, with a line for each tick and each segment that had members then. See
// [Prefix], [From] and [To]. The caller must close the file. Only a complete file ends with [io.EOF].
func (c *Client) DownloadHistory(ctx context.Context, f Format, options ...ReadOption) (file io.ReadCloser, err error) {
	r := request{doing: "read the history of the segments", method: http.MethodGet, path: "/history"}.with(options)
	give(r.query, "format", string(f))
	_, err = c.do(ctx, r, &file)
	return file, err
}

func (c *Client) points(ctx context.Context, what, title string, options []ReadOption) (Points, error) {
	var points Points
	r := request{
		doing:  fmt.Sprintf("read the %s of %q", what, title),
		method: http.MethodGet, path: "/segments/" + escape(title) + "/" + what,
	}
	_, err := c.do(ctx, r.with(options), &points)
	return points, err
}

// Overlap counts the users of 2 to 8 distinct segments, and of their intersection and union. It takes a node longer than other
// reads, and a busy node is skipped.
func (c *Client) Overlap(ctx context.Context, titles []string, options ...ReadOption) (Overlap, error) {
	var overlap Overlap
	r := request{
		doing:  fmt.Sprintf("read the overlap of %q", titles),
		method: http.MethodGet, path: "/segments/overlap",
	}.with(options)
	r.query["titles"] = titles
	_, err := c.do(ctx, r, &overlap)
	return overlap, err
}
