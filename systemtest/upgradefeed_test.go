package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/pg/feed"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

const followedTitle = workload.Unmodelled + "optout"

// followedList is what clusters hold since the fourth release: a watched segment of permanent members, a webhook, and a
// saved audience. For earlier releases it is nil, and its methods do nothing.
type followedList struct {
	t        *testing.T
	receiver *follow.Receiver
	cursor   string // that the release has handed out before the first event
	changes  int
	held     *harness.Cluster // that was restored, and sends nothing
}

func newFollowedList(t *testing.T, release string) *followedList {
	if !isSince(release, fourthRelease) {
		return nil
	}
	return &followedList{t: t, receiver: follow.StartReceiver(t, "127.0.0.1", 1)}
}

// sections returns what cluster.yml needs.
func (l *followedList) sections() string {
	if l == nil {
		return ""
	}
	return follow.Allowed + l.receiver.Section
}

func (l *followedList) begin(n *harness.Node) {
	if l == nil {
		return
	}
	follow.Watch(l.t, n, followedTitle)
	l.cursor = awaitChanges(l.t, n, feed.Now)
	l.send(n, http.MethodPut, "/audiences/excluded", fmt.Sprintf(`{"q":%q}`, followedTitle))
	l.change(n)
	l.verify(n)
}

// change adds two members and removes one of them, which gives three events.
func (l *followedList) change(n *harness.Node) {
	if l == nil {
		return
	}
	l.changes++
	const record = `{"ID":"%s%d","segment":%q,"expiresIn":"never"}`
	for _, id := range []string{"stays", "leaves"} {
		l.send(n, http.MethodPost, "/users", fmt.Sprintf(record, workload.Unmodelled+id, l.changes, followedTitle))
	}
	l.send(n, http.MethodDelete, fmt.Sprintf("/users/%sleaves%d/segments/%s", workload.Unmodelled, l.changes, followedTitle), "")
}

func (l *followedList) send(n *harness.Node, method, path, body string) {
	l.t.Helper()
	harness.Eventually(l.t, time.Minute, method+" "+path, func() error { // a leader may be missing
		got, err := harness.Send(l.t.Context(), harness.Request{Method: method, URL: n.Base + path, Body: []byte(body)})
		if err == nil && got.Status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
}

// verify wants every event at the webhook, unless that is held, and after the first cursor, and every member for good.
func (l *followedList) verify(n *harness.Node) {
	if l == nil {
		return
	}
	l.t.Helper()
	if l.held != nil {
		l.held.AwaitFinding(finding.WebhooksHeld, "")
	}
	count := fmt.Sprintf(`"usersCount":%d`, l.changes)
	harness.Eventually(l.t, time.Minute, "the feed, the webhook and the saved audience", func() error {
		var page feed.Page
		err := harness.Get(l.t.Context(), changesURL(n, l.cursor), &page)
		if read, sent := len(page.Changes), len(l.receiver.Events()); err == nil && (read != 3*l.changes || (sent == read) != (l.held == nil)) {
			err = fmt.Errorf("%d events are read and %d sent, want %d", read, sent, 3*l.changes)
		}
		if err == nil && l.held == nil {
			err = l.receiver.Compare(l.t.Context(), n, followedTitle)
		}
		return errors.Join(err,
			harness.WantReply(http.MethodGet, n.Base+"/segments/count?at=9999-12-31T23:59:59Z", "", http.StatusOK, followedTitle+`",`+count+"}"),
			harness.WantReply(http.MethodGet, n.Base+"/audiences/excluded/count?consistency=linearizable", "", http.StatusOK, count))
	})
}
