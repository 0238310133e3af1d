package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// SegmentCount is how many distinct users are in a segment and have not expired.
type SegmentCount struct {
	Title      string `json:"title"`
	UsersCount uint64 `json:"usersCount"`
}

// ReadOption says how recent a read must be, or what it returns.
type ReadOption func(*request)

// Linearizable asks for an answer that includes every write acknowledged before the read began, by whichever client. It
// costs a round trip between the nodes. Lookups and member lists are linearizable by default.
func Linearizable() ReadOption {
	return func(r *request) { r.query.Set("consistency", "linearizable") }
}

// Local asks for an answer from the writes that the node has applied. It needs no majority of the nodes, but may miss the
// latest writes, even an opt-out or an erasure. Counts are local by default.
func Local() ReadOption {
	return func(r *request) { r.query.Set("consistency", "local") }
}

// AtLeast asks for an answer that includes the writes that returned the version.
// The node waits for them, for a bounded time, then says 503 or 504.
func AtLeast(v Version) ReadOption {
	return func(r *request) { r.minVersion = v.String() }
}

// MaxAge asks for an answer that is no older than d, in whole seconds. Nodes that are further behind are skipped, like nodes
// that do not answer.
func MaxAge(d time.Duration) ReadOption { return length("max_age", d) }

// Age makes a read set *age to how old its answer may be: the answer includes every write that is older. The age is 0 for an
// answer up to a second old, and for linearizable reads.
func Age(age *time.Duration) ReadOption {
	return func(r *request) { r.age = age }
}

// Limit asks for the first n results only. For [Client.Counts] these are the largest segments, unless [Prefix] or [After]
// sorts them by title. For [Client.Members], n is the size of a page.
func Limit(n int) ReadOption {
	return func(r *request) { r.query.Set("limit", strconv.Itoa(n)) }
}

// Prefix makes [Client.Counts] and [Client.DownloadHistory] return only the segments whose titles begin with text, sorted by title.
func Prefix(text string) ReadOption {
	return func(r *request) { r.query.Set("prefix", text) }
}

// After makes [Client.Counts] return the segments after the given title, sorted by title. With [Limit] it reads a page: pass
// "" for the first page, and the last title of a page for the next. A short page is the last. For [Client.Members], pass the
// next that the previous call returned.
func After(title string) ReadOption {
	return func(r *request) { r.query.Set("after", title) }
}

// Reply makes a read set *reply to the node's unparsed JSON, including fields that this client does not know. A streamed read
// leaves *reply unchanged, and [Client.Users] sets it to the reply to its last request.
func Reply(reply *json.RawMessage) ReadOption {
	return func(r *request) { r.reply = reply }
}

// give sets a parameter, unless its value is zero.
func give[T comparable](query url.Values, name string, value T) {
	if value != *new(T) {
		query.Set(name, fmt.Sprint(value))
	}
}

// with returns the request with the options.
func (r request) with(options []ReadOption) request {
	r.query = url.Values{}
	for _, option := range options {
		option(&r)
	}
	return r
}

// Counts returns the counts of all segments, largest first, ties by title. Without
// options it is answered from the memory of the node asked. See [Limit], [Prefix] and [After].
func (c *Client) Counts(ctx context.Context, options ...ReadOption) ([]SegmentCount, error) {
	var counts []SegmentCount
	r := request{doing: "read all counts", method: http.MethodGet, path: "/segments/count"}
	_, err := c.do(ctx, r.with(options), &counts)
	return counts, err
}

// Count returns the count of one segment, 0 when nobody is in it.
func (c *Client) Count(ctx context.Context, title string, options ...ReadOption) (uint64, error) {
	var count SegmentCount
	r := request{
		doing:  fmt.Sprintf("read the count of %q", title),
		method: http.MethodGet, path: "/segments/" + escape(title) + "/count",
	}
	_, err := c.do(ctx, r.with(options), &count)
	if isPathRefused(r, err) {
		audience, err := c.Audience(ctx, Quote(title), options...)
		return audience.UsersCount, err
	}
	return count.UsersCount, err
}
