package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
	"unicode/utf8"
)

// UnixSeconds is an instant in seconds since the Unix epoch, as the API writes it. 0 means no instant.
type UnixSeconds int64

// Never is the expiry of a permanent membership, in writes and in replies: the last second of the year 9999.
const Never UnixSeconds = 253402300799

// At converts a time to [UnixSeconds], dropping the fraction of a second.
func At(t time.Time) UnixSeconds { return UnixSeconds(t.Unix()) }

// Time returns the instant in UTC.
func (s UnixSeconds) Time() time.Time { return time.Unix(int64(s), 0).UTC() }

// Seconds is a duration in seconds, as the API writes it. 0 means no duration.
type Seconds int64

// For converts a duration to [Seconds], rounding up.
func For(d time.Duration) Seconds {
	if d%time.Second > 0 {
		return Seconds(d/time.Second) + 1
	}
	return Seconds(d / time.Second)
}

// Membership is one user in one segment until its expiry. Give an Expiry or a Lifetime. Without either, the membership
// is permanent in a protected segment. In any other it has the cluster's default lifetime, 14 days unless it is set otherwise.
type Membership struct {
	ID       string      `json:"ID"`                       // the user's ID: 1 to 128 bytes of UTF-8 without control characters
	Segment  string      `json:"segment"`                  // the segment's title, by the same rules as ID
	Expiry   UnixSeconds `json:"expiredSegment,omitempty"` // the end: by default at most 400 days ahead, or [Never]
	Lifetime Seconds     `json:"expiresIn,omitempty"`      // counted from when a node reads the write: see [For]
}

// Change is a write that puts a membership or ends it.
type Change struct {
	Membership
	Remove bool  `json:"remove,omitempty"` // end the membership instead of putting it
	Order  Order `json:"order,omitempty"`  // "": the change takes effect in the order of arrival
}

// Status says what a write did.
type Status string

// The statuses that writes return.
const (
	Created    Status = "created"    // of Put: the membership is new
	Renewed    Status = "renewed"    // of Put: the membership existed, and now lasts longer
	Unchanged  Status = "unchanged"  // of Put: the membership existed, and already lasts as long or longer
	Expired    Status = "expired"    // of Put: the expiry has passed, so the membership is never counted
	Deleted    Status = "deleted"    // of Delete and Unsuppress: the membership or the suppression has ended
	Absent     Status = "absent"     // of Delete, Empty and Unsuppress: there was nothing to end
	Erased     Status = "erased"     // of Erase and Suppress
	Suppressed Status = "suppressed" // of Put: the user is suppressed, and nothing was recorded
	Emptied    Status = "emptied"    // of Empty
	Replaced   Status = "replaced"   // of Replace
	Superseded Status = "superseded" // of a change with an Order: the change has lost against another write
)

// Written is the reply to a write of one membership, user or segment.
type Written struct {
	Status  Status  `json:"status"`
	Version Version `json:"-"` // pass it to [AtLeast] to read this write

	Erasure // set only by Erase and Suppress
}

// User is a user with the memberships that have not expired.
type User struct {
	ID       string        `json:"ID"`
	Segments []UserSegment `json:"segments"`

	// SuppressedUntil is when the user's suppression ends, which may be [Never]. It is 0 if the user is not suppressed, and
	// always for a token with a prefix.
	SuppressedUntil UnixSeconds `json:"suppressedUntil,omitempty"`
}

// UserSegment is one membership, seen from its user.
type UserSegment struct {
	Title  string      `json:"title"`
	Expiry UnixSeconds `json:"expiredSegment"`
}

// Put records a membership, or renews it: the later expiry wins. [Written.Status] says which happened. An error matches either
// [ErrNotApplied] or [ErrUnknown].
func (c *Client) Put(ctx context.Context, m Membership) (Written, error) {
	return c.Write(ctx, Change{Membership: m})
}

// Write applies one change. A change with an [Order] is safe to repeat, even if it is a removal.
func (c *Client) Write(ctx context.Context, m Change) (Written, error) {
	doing := fmt.Sprintf("put %q into %q", m.ID, m.Segment)
	if m.Remove {
		doing = fmt.Sprintf("delete %q from %q", m.ID, m.Segment)
	}
	body, err := m.appendTo(nil)
	if err != nil {
		return Written{}, notSent(doing, err)
	}
	r := posting(doing, "application/json", body, m.effects())
	r.idempotent = r.isRepeatable()
	return c.write(ctx, r)
}

// posting returns the request that posts records.
func posting(doing, contentType string, body []byte, e effects) request {
	r := request{doing: doing, method: http.MethodPost, path: "/users", contentType: contentType, body: body, idempotent: true, effects: e}
	if e&isOrdered != 0 {
		r.query = url.Values{"order_by": {orderKey}}
	}
	return r
}

func (m Change) effects() effects {
	e := adds
	if m.Remove {
		e = removes
	}
	if m.Order != "" {
		e |= isOrdered
	}
	return e
}

// User returns the user's memberships. It asks the shard that holds the user.
func (c *Client) User(ctx context.Context, id string, options ...ReadOption) (User, error) {
	var user User
	r := request{doing: fmt.Sprintf("read user %q", id), method: http.MethodGet, path: "/users/" + escape(id)}
	_, err := c.do(ctx, r.with(options), &user)
	if isPathRefused(r, err) {
		return c.userByBody(ctx, id, options)
	}
	return user, err
}

// Delete ends one membership before its expiry. The status is [Deleted], or [Absent] if the user was not in the segment.
func (c *Client) Delete(ctx context.Context, id, segment string) (Written, error) {
	if isFragile(id) || isFragile(segment) {
		return c.Write(ctx, Change{Membership: Membership{ID: id, Segment: segment}, Remove: true})
	}
	return c.write(ctx, request{
		doing:  fmt.Sprintf("delete %q from %q", id, segment),
		method: http.MethodDelete, path: "/users/" + escape(id) + "/segments/" + escape(segment), effects: removes,
	})
}

// write sends a write and reads its status and version.
func (c *Client) write(ctx context.Context, r request) (Written, error) {
	var written Written
	header, err := c.do(ctx, r, &written)
	if err != nil {
		return Written{}, err
	}
	written.Version, err = ParseVersion(header.Get(headerVersion))
	if err != nil {
		return Written{}, &failure{doing: r.doing, outcome: ErrUnknown, lastRound: []error{err}}
	}
	return written, nil
}

// appendTo appends the change as JSON. It refuses invalid UTF-8, which encoding/json would
// replace, so that it would name another user.
func (m Change) appendTo(b []byte) ([]byte, error) {
	if !utf8.ValidString(m.ID) || !utf8.ValidString(m.Segment) {
		return nil, fmt.Errorf("ID %q or segment %q is not valid UTF-8", m.ID, m.Segment)
	}
	b = appendString(append(b, `{"ID":`...), m.ID)
	b = appendString(append(b, `,"segment":`...), m.Segment)
	if m.Expiry != 0 {
		b = strconv.AppendInt(append(b, `,"expiredSegment":`...), int64(m.Expiry), 10)
	}
	if m.Lifetime != 0 {
		b = strconv.AppendInt(append(b, `,"expiresIn":`...), int64(m.Lifetime), 10)
	}
	if m.Remove {
		b = append(b, `,"remove":true`...)
	}
	if m.Order != "" {
		b = appendString(append(b, `,"`+orderKey+`":`...), string(m.Order))
	}
	return append(b, '}'), nil
}

func appendString(b []byte, text string) []byte {
	for i := range len(text) {
		if c := text[i]; c < ' ' || c == '"' || c == '\\' {
			quoted, _ := json.Marshal(text) // a string cannot fail
			return append(b, quoted...)
		}
	}
	return append(append(append(b, '"'), text...), '"')
}
