//go:build linux

package follow

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// Allowed is the section of cluster.yml that opens member lists and the feed.
const Allowed = "http: {member_lists: true}\n"

func segmentURL(n *harness.Node, segment string) string {
	return n.Base + "/segments/" + url.PathEscape(segment)
}

// Watch returns when a segment is watched.
func Watch(t testing.TB, n *harness.Node, segment string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "watching "+segment, func() error {
		got, err := harness.SendWithin(t.Context(), 30*time.Second, harness.Request{Method: http.MethodPut, URL: segmentURL(n, segment) + "/watch"})
		if err == nil && got.Status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
}

// Set has 1 for the ID of each member, which is the form that [workload.SameMap] takes.
type Set map[string]int64

// List reads the members of a segment page by page. It fails if the node has found wrong rows, which the list itself would hide.
func List(ctx context.Context, n *harness.Node, segment string, limit int) (Set, error) {
	members := Set{}
	for after := ""; ; {
		var page struct {
			Users []struct{ ID string }
			Next  string
		}
		if err := harness.Get(ctx, fmt.Sprintf("%s/users?consistency=linearizable&limit=%d%s", segmentURL(n, segment), limit, after), &page); err != nil {
			return nil, err
		}
		for _, user := range page.Users {
			members[user.ID] = 1
		}
		if page.Next == "" {
			return members, nil
		}
		after = "&after=" + url.QueryEscape(page.Next)
	}
}

// Compare says how the set differs from a segment's list, which comes from PostgreSQL, or from its count in memory.
func (s Set) Compare(ctx context.Context, n *harness.Node, segment string) error {
	listed, err := List(ctx, n, segment, 10_000)
	if err != nil {
		return err
	}
	if err := workload.SameMap(s, listed); err != nil {
		return fmt.Errorf("the members of %s: %w", segment, err)
	}
	return harness.WantReply(http.MethodGet, segmentURL(n, segment)+"/count?consistency=linearizable", "", http.StatusOK, fmt.Sprintf(`"usersCount":%d}`, len(s)))
}
