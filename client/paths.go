package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Some proxies decode a path, merge its slashes and resolve its dots. A name with a slash then turns a request into another one.
// So a write has such a name in its body wherever a route allows that. Any other request repeats its path in a header, by which a
// node notices the change and refuses it. A read is then repeated with a body.

// isPathRefused reports whether a node or a proxy may have refused a request for a fragile name in its path.
func isPathRefused(r request, err error) bool {
	problem := problemIn(err)
	return isFragilePath(r.path) && problem != nil && (problem.Code == "path-changed" || problem.foreign && problem.Status == http.StatusBadRequest)
}

// isFragile reports whether a proxy may change a path that has this ID or title.
func isFragile(name string) bool { return strings.Contains(name, "/") || name == "." || name == ".." }

func isFragilePath(path string) bool {
	return strings.Contains(path, "%2F") || strings.Contains(path, "%2E")
}

// escape returns an ID or a title as a path segment. It escapes "." and ".." too, which proxies
// would remove from a path.
func escape(name string) string {
	switch name {
	case ".":
		return "%2E"
	case "..":
		return "%2E%2E"
	}
	return url.PathEscape(name)
}

// userByBody is [Client.User] for a fragile ID.
func (c *Client) userByBody(ctx context.Context, id string, options []ReadOption) (User, error) {
	users, err := c.Users(ctx, []string{id}, options...)
	if err != nil {
		return User{}, err
	}
	if len(users) != 1 {
		return User{}, fmt.Errorf("read user %q: the reply has results for %d users, not for one", id, len(users))
	}
	return users[0], nil
}

// memberByBody is [Client.Member] for a fragile name.
func (c *Client) memberByBody(ctx context.Context, id, segment string, options []ReadOption) (UnixSeconds, bool, error) {
	user, err := c.userByBody(ctx, id, options)
	if i := slices.IndexFunc(user.Segments, func(s UserSegment) bool { return s.Title == segment }); i >= 0 {
		return user.Segments[i].Expiry, true, nil
	}
	if err == nil {
		_, err = c.Count(ctx, segment) // a lookup omits a segment that the token may not read, and a count refuses it
	}
	return 0, false, err
}
