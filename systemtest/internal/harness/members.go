//go:build linux

package harness

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"headcount/internal/errcode"
)

const (
	differsHeader = "Headcount-Copy-Differs"
	listTimeout   = 10 * time.Second // outlasts a node's wait for PostgreSQL
)

// ErrNoList is the cause of the failures that a member list may have: no reply, 503, an empty exclusion, or a reply that broke off.
var ErrNoList = errors.New("no list")

// List is a page or a download of members.
type List struct {
	IDs     []string
	Next    string // of a page that is not the last
	Differs bool   // by the header or the trailer
}

// GetPage lists the users of an expression. more is "", or further parameters that each begin with &.
func GetPage(ctx context.Context, n *Node, expression, more string) (List, error) {
	got, err := askForList(ctx, n, expression, more)
	if err != nil {
		return List{}, err
	}
	var page struct {
		Users   []struct{ ID string }
		Next    string
		Differs bool
	}
	if json.Unmarshal(got.Body, &page) != nil || page.Differs != (got.Header.Get(differsHeader) != "") {
		return List{}, fmt.Errorf("a malformed page: %v, with %v", got, got.Header)
	}
	list := List{Next: page.Next, Differs: page.Differs}
	for _, user := range page.Users {
		list.IDs = append(list.IDs, user.ID)
	}
	return list, nil
}

// Download lists all users of an expression. If it breaks off, the error comes with those who were handed out. more is as for
// [GetPage].
func Download(ctx context.Context, n *Node, expression string, more ...string) (List, error) {
	got, err := askForList(ctx, n, expression, "&format=ndjson"+strings.Join(more, ""))
	if got.Status != http.StatusOK {
		return List{}, err
	}
	list := List{Differs: got.Header.Get(differsHeader) != "" || got.Trailer.Get(differsHeader) != ""}
	for line := range bytes.Lines(got.Body) {
		var user struct{ ID string }
		if json.Unmarshal(line, &user) == nil {
			list.IDs = append(list.IDs, user.ID)
		} else if err == nil {
			return list, fmt.Errorf("a malformed line: %q", line)
		}
	}
	return list, err
}

func askForList(ctx context.Context, n *Node, expression, more string) (Reply, error) {
	got, err := SendWithin(ctx, listTimeout, Request{Method: http.MethodGet, URL: n.Base + "/audience/users?q=" + url.QueryEscape(expression) + more})
	switch {
	case err != nil:
		return got, fmt.Errorf("%w: %w", ErrNoList, err)
	case got.Status == http.StatusServiceUnavailable, got.Status == http.StatusConflict && bytes.Contains(got.Body, []byte(errcode.EmptyExclusion)):
		return got, fmt.Errorf("%w: %v", ErrNoList, got)
	case got.Status != http.StatusOK:
		return got, fmt.Errorf("reply %v, want 200 or 503", got)
	}
	return got, nil
}

var listDiffered = regexp.MustCompile(`a member list has found that PostgreSQL differs from the cluster.*`)

// RaisedByLists returns what the nodes have logged when a member list raised postgres-differs. The finding itself is no
// evidence, because the next check ends a false one.
func (c *Cluster) RaisedByLists() (lines []string) {
	c.T.Helper()
	for _, n := range c.Nodes {
		log, _ := os.ReadFile(n.Log) // ReportLog tells of an error
		for _, line := range listDiffered.FindAll(log, -1) {
			lines = append(lines, fmt.Sprintf("%s: %s", n.ID, line))
		}
	}
	return lines
}

// WantNothingRaisedByLists is for a cluster whose table has never been wrong.
func (c *Cluster) WantNothingRaisedByLists() {
	c.T.Helper()
	for _, line := range c.RaisedByLists() {
		c.T.Errorf("a false finding of %s", line)
	}
}
