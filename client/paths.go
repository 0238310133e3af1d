package client

import (
	"context"
	"fmt"
	"net/url"
	"strings"
)

// Some proxies decode a path, merge its slashes and resolve its dots. A name with a slash then turns a request into another one.
// So such a name goes into a body or a query wherever a route allows that. Any other request repeats its path in a header, by
// which a node notices the change and refuses it.

// codePathChanged is that of such a refusal.
const codePathChanged = "path-changed"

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
		return User{}, fmt.Errorf("read user %q: the reply is about %d users", id, len(users))
	}
	return users[0], nil
}

// countByQuery is [Client.Count] for a fragile title.
func (c *Client) countByQuery(ctx context.Context, title string, options []ReadOption) (uint64, error) {
	first, err := c.Counts(ctx, append([]ReadOption{Prefix(title), Limit(1)}, options...)...)
	if err != nil || len(first) == 0 || first[0].Title != title {
		return 0, err
	}
	return first[0].UsersCount, nil
}
