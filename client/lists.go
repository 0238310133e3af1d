package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"unicode/utf8"
)

// Empty ends every membership of a segment. The status is [Emptied], or [Absent] if the segment had no members.
func (c *Client) Empty(ctx context.Context, title string) (Written, error) {
	return c.write(ctx, request{doing: fmt.Sprintf("empty %q", title), method: http.MethodDelete, path: "/segments/" + escape(title), effects: removes})
}

// Replace replaces the members of the segment named title by the members of the segment named with, like renaming one file
// over another. If the second segment has no members, nothing changes, and the error has a [*Problem] with status 404. The
// client's own retries replace at most once.
func (c *Client) Replace(ctx context.Context, title, with string) (Written, error) {
	doing := fmt.Sprintf("replace %q with %q", title, with)
	if !utf8.ValidString(with) {
		return Written{}, notSent(doing, errors.New("the title is not valid UTF-8"))
	}
	body, err := json.Marshal(map[string]string{"with": with})
	if err != nil {
		return Written{}, notSent(doing, err)
	}
	return c.write(ctx, request{
		doing: doing, method: http.MethodPost, path: "/segments/" + escape(title) + "/replace", contentType: "application/json", body: body,
		key:     fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()),
		effects: removes,
	})
}
