package systemtest

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/pg/feed"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// wantWhole wants all of the content in a cluster that is ready, and in its copy, also after further writes. rebuilt says
// that the cluster is from restore or recover, which end uploads and hold webhooks.
func (f *fixture) wantWhole(rebuilt bool) {
	f.t.Helper()
	f.await("the history", f.compareHistory)
	f.wantSettings()
	f.wantSuppressions()
	f.wantOrderValues()
	for _, u := range f.Uploads {
		if rebuilt {
			f.await("the end of an upload", func(n *harness.Node) error {
				return harness.WantReply(http.MethodGet, n.Base+"/uploads/"+u.ID, "", http.StatusNotFound, "")
			})
		} else {
			f.finishUpload(u)
		}
	}
	f.put("sports", f.inDays(20), numbered("new-", 0, 30)...)
	f.remove("sports", "user-snapshot-20")
	f.erase("user-log-21", "")
	f.changeWatched("new")

	workload.VerifySettled(f.t, f.Nodes, true)
	f.await("the counts", f.compareCounts)
	f.await("the lookups", f.compareLookups)
	f.await("the saved audiences", f.compareAudiences)
	harness.Eventually(f.t, time.Minute, "the table", f.compareTable)
	if f.webhook != nil {
		f.await("the member lists", f.compareLists)
		f.await("the watches and the feed", f.compareFeed)
		if rebuilt {
			f.releaseWebhook()
		} else {
			harness.Eventually(f.t, time.Minute, "the webhook", f.compareWebhook)
		}
	}
	f.run("verify", "--dsn", f.database).Want(f.t, 0, " 0 different")
}

// await waits until a comparison holds on each node. A replica may be a moment behind.
func (f *fixture) await(what string, compare func(*harness.Node) error) {
	f.t.Helper()
	harness.Eventually(f.t, time.Minute, what, func() error { return harness.OnEach(f.Nodes, compare) })
}

// dismiss waits for a finding, and dismisses it.
func (f *fixture) dismiss(code finding.Code) {
	f.t.Helper()
	f.AwaitFindings(harness.FindingWithin, string(code), func(list []finding.Finding) bool { return finding.Has(list, code) })
	f.run("dismiss", string(code)).Want(f.t, 0, "dismissed")
}

func historyAt(t *testing.T, n *harness.Node, path string) ([]historyPoint, error) {
	var history struct{ Points []historyPoint }
	err := harness.Get(t.Context(), n.Base+path, &history)
	return history.Points, err
}

func (f *fixture) compareHistory(n *harness.Node) error {
	for path, want := range f.History {
		if got, err := historyAt(f.t, n, path); err != nil || !slices.Equal(got, want) {
			return errors.Join(err, fmt.Errorf("%s: %v, want %v", path, got, want))
		}
	}
	return nil
}

func (f *fixture) wantSettings() {
	f.t.Helper()
	shown := f.run("set")
	for key, value := range f.Changed {
		hasValue := func(line string) bool { return slices.Equal(strings.Fields(line), []string{key, value}) }
		if !slices.ContainsFunc(strings.Split(shown.Stdout, "\n"), hasValue) {
			f.t.Errorf("%s is not %s:\n%s%s", key, value, shown.Stdout, shown.Stderr)
		}
	}
	if f.Members[protectedTitle] != nil {
		f.run("empty", protectedTitle).Want(f.t, 1, "is protected")
	}
}

func (f *fixture) wantSuppressions() {
	f.t.Helper()
	for id, forGood := range f.Suppressed {
		if reply := f.send(http.MethodPost, "/users", recordOf(id, "sports", f.inDays(1))); !strings.Contains(reply, `"suppressed"`) {
			f.t.Errorf("%s was suppressed, and an addition gets %s", id, reply)
		}
		user := f.send(http.MethodGet, "/users/"+id, "")
		if strings.Contains(user, fmt.Sprintf(`"suppressedUntil":%d`, never)) != forGood {
			f.t.Errorf("%s was suppressed (for good: %v), and is now %s", id, forGood, user)
		}
	}
	for _, id := range f.Lifted {
		f.put("sports", f.inDays(1), id)
	}
}

// wantOrderValues wants exactly the stored values: an addition loses with one, and wins with the next.
func (f *fixture) wantOrderValues() {
	f.t.Helper()
	for _, id := range f.Ordered {
		if reply := f.postInOrder(id, `"expiresIn":"never"`, removalOrder); !strings.Contains(reply, "superseded") {
			f.t.Errorf("%s was removed at %d, and an addition at that value gets %s", id, removalOrder, reply)
		}
		f.postInOrder(id, `"expiresIn":"never"`, removalOrder+1)
		f.note(orderedTitle, never, id)
	}
}

func (f *fixture) finishUpload(u openUpload) {
	f.t.Helper()
	if reply := f.send(http.MethodPost, "/users?upload="+u.ID, "["+recordOf(u.Erased, u.Title, never)+"]"); !strings.Contains(reply, `"superseded":1`) {
		f.t.Errorf("an upload has forgotten the erasure of %s: %s", u.Erased, reply)
	}
	f.send(http.MethodPost, "/segments/"+u.Title+"/replace?upload="+u.ID, `{"memberships":1}`)
	f.send(http.MethodPost, "/uploads/"+u.ID+"/end", "")
	f.Members[u.Title] = map[string]int64{u.User: never}
}

// compareCounts compares the present counts, and two forecasts.
func (f *fixture) compareCounts(n *harness.Node) error {
	for query, at := range map[string]int64{"": f.At, fmt.Sprint("?at=", f.inDays(150)): f.inDays(150), fmt.Sprint("?at=", f.inDays(395)): f.inDays(395)} {
		var got []harness.SegmentCount
		if err := harness.Get(f.t.Context(), n.Base+"/segments/count"+query, &got); err != nil {
			return err
		}
		got = slices.DeleteFunc(got, func(c harness.SegmentCount) bool { return c.UsersCount == 0 })
		if want := f.model().Counts(time.Unix(at, 0)); !slices.Equal(got, want) {
			return fmt.Errorf("at %d: %v, want %v", at, got, want)
		}
	}
	return nil
}

// compareLookups looks up those who are gone, and up to 100 members of each segment.
func (f *fixture) compareLookups(n *harness.Node) error {
	ids := slices.Clone(f.Gone)
	for _, members := range f.Members {
		ids = append(ids, slices.Sorted(maps.Keys(members))[:min(100, len(members))]...)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		want := map[string]int64{}
		for title, members := range f.Members {
			if members[id] > f.At {
				want[title] = min(workload.BucketOf(members[id], 60), never)
			}
		}
		got, err := harness.GetMemberships(f.t.Context(), n.Base, id)
		if err := errors.Join(err, workload.SameMap(got, want)); err != nil {
			return fmt.Errorf("%s: %w", id, err)
		}
	}
	return nil
}

// live returns the members of a segment who have not expired.
func (f *fixture) live(title string) follow.Set {
	members := follow.Set{}
	for id, expiry := range f.Members[title] {
		if expiry > f.At {
			members[id] = 1
		}
	}
	return members
}

func (f *fixture) compareAudiences(n *harness.Node) error {
	for name, a := range f.Audiences {
		members := f.live(a.In)
		for id := range f.live(a.Out) {
			delete(members, id)
		}
		var got struct{ UsersCount int }
		err := harness.Get(f.t.Context(), n.Base+"/audiences/"+name+"/count?consistency=linearizable", &got)
		if err != nil || got.UsersCount != len(members) {
			return errors.Join(err, fmt.Errorf("%s has %d users, want %d", name, got.UsersCount, len(members)))
		}
	}
	return nil
}

func (f *fixture) compareTable() error {
	got, err := workload.ReadTable(f.t.Context(), f.database)
	if err != nil {
		return err
	}
	return workload.SameMap(got, f.model())
}

func (f *fixture) compareLists(n *harness.Node) error {
	for title := range f.Members {
		if err := f.live(title).Compare(f.t.Context(), n, title); err != nil {
			return err
		}
	}
	return nil
}

// eventsOf writes changes like [fixtureContent.Events]. It leaves out the erasures, which belong to no segment.
func eventsOf(changes []feed.Change) (events []string) {
	for _, c := range changes {
		if c.Change != "erased" {
			events = append(events, c.Segment+" "+c.User+" "+c.Change)
		}
	}
	return events
}

// compareFeed reads on from the release's cursor. Only the events of one membership have an order.
func (f *fixture) compareFeed(n *harness.Node) error {
	for _, title := range f.Watches {
		if err := harness.WantReply(http.MethodGet, n.Base+"/segments/"+url.PathEscape(title)+"/watch", "", http.StatusOK, title); err != nil {
			return err
		}
	}
	var page feed.Page
	if err := harness.Get(f.t.Context(), changesURL(n, f.Cursor), &page); err != nil {
		return err
	}
	byMembership := func(a, b string) int { return slices.Compare(strings.Fields(a)[:2], strings.Fields(b)[:2]) }
	got := slices.SortedStableFunc(slices.Values(eventsOf(page.Changes)), byMembership)
	if want := slices.SortedStableFunc(slices.Values(f.Events), byMembership); !slices.Equal(got, want) {
		return fmt.Errorf("%q, want %q", got, want)
	}
	return nil
}

// compareWebhook wants the webhook to go on from its stored position. It may repeat its last batch.
func (f *fixture) compareWebhook() error {
	got := eventsOf(f.webhook.Changes())
	if f.webhook.IsReset() || f.Delivered > 0 && slices.Contains(got, f.Events[0]) {
		return fmt.Errorf("it has started over: %q", got)
	}
	for _, event := range f.Events[f.Delivered:] {
		if !slices.Contains(got, event) {
			return fmt.Errorf("%q lacks %q", got, event)
		}
	}
	return nil
}

// releaseWebhook wants the webhook held until an operator dismisses the finding. It then begins with a reset.
func (f *fixture) releaseWebhook() {
	f.t.Helper()
	if got := f.webhook.Changes(); len(got) > 0 || f.webhook.IsReset() {
		f.t.Errorf("the webhook is not held: %v", got)
	}
	f.dismiss(finding.WebhooksHeld)
	harness.Eventually(f.t, time.Minute, "the webhook's reset", func() error {
		if !f.webhook.IsReset() {
			return errors.New("it has got none")
		}
		return nil
	})
}
