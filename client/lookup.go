package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"
	"unicode/utf8"
)

// lookupUsersMax is how many users a node looks up in one request.
const lookupUsersMax = 1000

// Member reports whether a user is in a segment, and if so until when.
func (c *Client) Member(ctx context.Context, id, segment string, options ...ReadOption) (expiry UnixSeconds, member bool, err error) {
	var reply struct {
		Member bool        `json:"member"`
		Expiry UnixSeconds `json:"expiredSegment"`
	}
	r := request{
		doing:  fmt.Sprintf("look up %q in %q", id, segment),
		method: http.MethodGet, path: "/users/" + escape(id) + "/segments/" + escape(segment),
	}
	_, err = c.do(ctx, r.with(options), &reply)
	if isPathRefused(r, err) {
		return c.memberByBody(ctx, id, segment, options)
	}
	return reply.Expiry, reply.Member, err
}

// Users returns one [User] for each ID, in the order of ids. It sends one request for every 1,000 IDs, and returns no users if
// a request fails.
func (c *Client) Users(ctx context.Context, ids []string, options ...ReadOption) ([]User, error) {
	r := request{doing: fmt.Sprintf("look up %d users", len(ids)), path: "/users/lookup"}.with(options)
	if i := slices.IndexFunc(ids, func(id string) bool { return !utf8.ValidString(id) }); i >= 0 {
		return nil, fmt.Errorf("%s: ID %q is not valid UTF-8", r.doing, ids[i])
	}
	users := make([]User, 0, len(ids))
	var oldest time.Duration
	for batch := range slices.Chunk(ids, lookupUsersMax) {
		var reply struct {
			Users []User `json:"users"`
		}
		var text []byte
		if err := c.ask(ctx, r, map[string][]string{"IDs": batch}, &text); err != nil {
			return nil, err
		}
		if err := decodeLarge(text, &reply); err != nil {
			return nil, fmt.Errorf("%s: decoding the reply: %w", r.doing, err)
		}
		users = append(users, reply.Users...)
		if r.age != nil {
			oldest = max(oldest, *r.age)
			*r.age = oldest
		}
	}
	return users, nil
}
