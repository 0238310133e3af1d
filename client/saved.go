package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode/utf8"
)

// SavedAudience is an expression that the cluster keeps under a name, and counts in the background.
type SavedAudience struct {
	Name        string      `json:"name"` // the audience's name, which follows the rules for a title
	Expression  string      `json:"q"`    // the expression, as for [Client.Audience]
	Description string      `json:"description"`
	UpdatedAt   UnixSeconds `json:"updatedAt"`
	ETag        string      `json:"-"` // names this revision: see [Client.SaveAudience]
}

// SavedCount is the size of a saved audience.
type SavedCount struct {
	Audience
	AsOf UnixSeconds `json:"asOf"` // the count includes every write that was acknowledged before this time
}

// ListedAudience is an element of [Client.SavedAudiences]. It has no ETag, and its AsOf is 0 until it has been counted.
type ListedAudience struct {
	SavedAudience
	SavedCount
}

// SavedHistory holds the recorded sizes of a saved audience, oldest first.
type SavedHistory struct {
	Points []SavedPoint  `json:"points"`
	Gaps   []UnixSeconds `json:"gaps"` // the ticks at which the audience was not counted
}

// SavedPoint is what a saved audience counted at one tick.
type SavedPoint struct {
	Point
	Changed       bool     `json:"changed"` // the previous point was counted by another expression
	EmptySegments []string `json:"emptySegments"`
}

// SaveAudience creates an audience if a.ETag is empty, and otherwise replaces the revision with that tag. So to change an
// audience, edit what [Client.SavedAudience] or this method has returned.
//
// SaveAudience never overwrites a change that the caller has not seen, not even in a retry: the error then has a [*Problem]
// with status 412. It succeeds if the audience already has this expression and description, so it is safe to repeat. For that
// check, the token needs the role read.
func (c *Client) SaveAudience(ctx context.Context, a SavedAudience) (SavedAudience, error) {
	r := aboutSaved("save", http.MethodPut, a.Name, "")
	if !utf8.ValidString(a.Expression) || !utf8.ValidString(a.Description) {
		return SavedAudience{}, notSent(r.doing, errors.New("the expression or the description is not valid UTF-8"))
	}
	r.body, _ = json.Marshal(map[string]string{"q": a.Expression, "description": a.Description}) // strings cannot fail
	r.contentType, r.ifMatch, r.ifAbsent = "application/json", a.ETag, a.ETag == ""
	saved, err := c.definition(ctx, r)
	if hasStatus(err, http.StatusPreconditionFailed) {
		// What is in the way may be an earlier attempt whose reply was lost.
		if is, err := c.SavedAudience(ctx, a.Name, Linearizable()); err == nil && is.Expression == a.Expression && is.Description == a.Description {
			return is, nil
		}
	}
	return saved, err
}

// SavedAudience returns the definition of a saved audience. If the name is unknown, the error has a [*Problem] with status
// 404.
func (c *Client) SavedAudience(ctx context.Context, name string, options ...ReadOption) (SavedAudience, error) {
	return c.definition(ctx, aboutSaved("read", http.MethodGet, name, "").with(options))
}

// DeleteAudience deletes a saved audience and its history. Unless etag is empty, it deletes only that revision, so that
// a retry cannot delete what was saved in between. The error has a [*Problem] with status 412 for another revision,
// and with 404 for an unknown name.
func (c *Client) DeleteAudience(ctx context.Context, name, etag string) error {
	r := aboutSaved("delete", http.MethodDelete, name, "")
	r.ifMatch = etag
	_, err := c.do(ctx, r, nil)
	if errors.Is(err, ErrUnknown) && hasStatus(err, http.StatusNotFound) {
		return nil // the audience is gone after an attempt whose reply was lost
	}
	return err
}

// SavedAudiences returns the saved audiences that the token may use, sorted by name, with their latest counts.
func (c *Client) SavedAudiences(ctx context.Context, options ...ReadOption) ([]ListedAudience, error) {
	var reply struct{ Audiences []ListedAudience }
	r := request{doing: "list the saved audiences", method: http.MethodGet, path: "/audiences"}
	_, err := c.do(ctx, r.with(options), &reply)
	return reply.Audiences, err
}

// SavedCount returns the latest count of a saved audience at once. The count is normally less than a minute old. With
// [Linearizable], [AtLeast], [AsOf], or a [MaxAge] that the latest count does not meet, the audience is counted as by
// [Client.Audience].
func (c *Client) SavedCount(ctx context.Context, name string, options ...ReadOption) (SavedCount, error) {
	var count SavedCount
	_, err := c.do(ctx, aboutSaved("count", http.MethodGet, name, "/count").with(options), &count)
	return count, err
}

// SavedHistory returns the recorded sizes of a saved audience, one for each tick. [From] and [To] limit the period.
func (c *Client) SavedHistory(ctx context.Context, name string, options ...ReadOption) (SavedHistory, error) {
	var history SavedHistory
	_, err := c.do(ctx, aboutSaved("read the history of", http.MethodGet, name, "/history").with(options), &history)
	return history, err
}

// UserAudiences returns the sorted names of the saved audiences that a user is in right now.
func (c *Client) UserAudiences(ctx context.Context, id string, options ...ReadOption) ([]string, error) {
	var reply struct{ Audiences []string }
	r := request{doing: fmt.Sprintf("read the audiences of user %q", id), method: http.MethodGet, path: "/users/" + escape(id) + "/audiences"}
	_, err := c.do(ctx, r.with(options), &reply)
	if isPathRefused(r, err) && checkIDs(id) == nil {
		r.path = "/users/lookup/audiences"
		err = c.ask(ctx, r.with(options), map[string]string{"ID": id}, &reply)
	}
	return reply.Audiences, err
}

func aboutSaved(verb, method, name, below string) request {
	return request{doing: fmt.Sprintf("%s the audience %q", verb, name), method: method, path: "/audiences/" + escape(name) + below}
}

func (c *Client) definition(ctx context.Context, r request) (a SavedAudience, err error) {
	header, err := c.do(ctx, r, &a)
	// A proxy that compresses the reply makes the tag weak, and a weak one matches nothing.
	a.ETag = strings.TrimPrefix(header.Get("ETag"), "W/")
	return a, err
}

// hasStatus reports whether a node's last reply had a status.
func hasStatus(err error, status int) bool {
	problem := problemIn(err)
	return problem != nil && !problem.foreign && problem.Status == status
}
