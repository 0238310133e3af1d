package systemtest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

type audienceReply struct {
	UsersCount    int64                  `json:"usersCount"`
	Segments      []harness.SegmentCount `json:"segments"`
	EmptySegments []string               `json:"emptySegments"`
}

// plainAudience is an expression, and what it means for a user who is in some segments.
type plainAudience struct {
	text   string
	titles []string
	has    func(in ...bool) bool // by title
}

// audienceIn is the reply of /audience/segments at an instant.
func audienceIn(m workload.Model, a plainAudience, at int64) (want audienceReply) {
	users, others := map[string]bool{}, workload.Model{}
	empty := slices.Clone(a.titles)
	for key, expiry := range m {
		var in []bool
		for _, title := range a.titles {
			in = append(in, m[workload.Membership{ID: key.ID, Segment: title}] > at)
		}
		if expiry > at {
			empty = slices.DeleteFunc(empty, func(title string) bool { return title == key.Segment })
		}
		if a.has(in...) {
			if users[key.ID] = true; !slices.Contains(a.titles, key.Segment) {
				others[key] = expiry
			}
		}
	}
	return audienceReply{int64(len(users)), others.Counts(time.Unix(at, 0)), empty}
}

// compareAudience asks a node for the size and the ranking of an audience. at is 0 for now.
func compareAudience(ctx context.Context, n *harness.Node, m workload.Model, a plainAudience, at int64) error {
	query := url.Values{"q": {a.text}, "consistency": {"linearizable"}}
	if at != 0 {
		query.Set("at", fmt.Sprint(at))
	}
	want := audienceIn(m, a, max(at, time.Now().Unix()))
	for path, segments := range map[string][]harness.SegmentCount{"count?": nil, "segments?limit=1000&": want.Segments} {
		var got audienceReply
		if err := harness.Get(ctx, n.Base+"/audience/"+path+query.Encode(), &got); err != nil {
			return err
		}
		if got.UsersCount != want.UsersCount || !slices.Equal(got.EmptySegments, want.EmptySegments) || !slices.Equal(got.Segments, segments) {
			return fmt.Errorf("%s answers %s%s with %+v, want %+v", n.ID, path, query.Encode(), got, want)
		}
	}
	return nil
}

// compareLookup asks a node for many users in one request.
func compareLookup(ctx context.Context, n *harness.Node, m workload.Model, ids []string, bucketSeconds int64) error {
	body, err := json.Marshal(map[string][]string{"IDs": ids})
	if err != nil {
		return err
	}
	got, err := harness.Send(ctx, harness.Request{Method: http.MethodPost, URL: n.Base + "/users/lookup?consistency=linearizable", ContentType: "application/json", Body: body})
	if err != nil {
		return err
	}
	var found struct {
		Users []struct {
			ID       string
			Segments []struct {
				Title          string
				ExpiredSegment int64
			}
		}
	}
	if err := json.Unmarshal(got.Body, &found); err != nil || got.Status != http.StatusOK || len(found.Users) != len(ids) {
		return fmt.Errorf("%s answers a lookup of %d users with %v", n.ID, len(ids), got)
	}
	held, want := workload.Model{}, workload.Model{}
	for _, user := range found.Users {
		for _, s := range user.Segments {
			held[workload.Membership{ID: user.ID, Segment: s.Title}] = s.ExpiredSegment
		}
	}
	for key, expiry := range m {
		if slices.Contains(ids, key.ID) && expiry > time.Now().Unix() {
			want[key] = workload.BucketOf(expiry, bucketSeconds)
		}
	}
	return workload.SameMap(held, want)
}

// Every node answers as the plain map does, now and at later instants: after writes, an expiry, a replacement
// and a split. There are more nodes than replicas, so one holds nothing.
func TestAudiencesOnEveryNode(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 4, harness.Settings{BucketWidth: "1s", Cluster: map[string]string{"replicas": "1"}})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	m, now := workload.Model{}, time.Now().Unix()
	compare := func(when string) {
		t.Helper()
		for _, n := range c.Nodes {
			for _, a := range []plainAudience{
				{`(sports OR "New York") AND NOT "a,b"`, []string{"sports", "New York", "a,b"}, func(in ...bool) bool { return (in[0] || in[1]) && !in[2] }},
				{`"é/+" OR typo OR count AND overlap`, []string{"é/+", "typo", "count", "overlap"}, func(in ...bool) bool { return in[0] || in[1] || in[2] && in[3] }},
			} {
				for _, at := range []int64{0, now + 24*3600, now + 100*3600} {
					if err := compareAudience(t.Context(), n, m, a, at); err != nil {
						t.Fatalf("%s: %v", when, err)
					}
				}
			}
			if err := compareLookup(t.Context(), n, m, append(workload.SampleUsers(m, 100), "nobody"), 1); err != nil {
				t.Fatalf("%s: %v", when, err)
			}
		}
	}
	write := func(records []workload.Record) {
		for i, r := range records {
			workload.MustWrite(t, c.Nodes[i%len(c.Nodes)], r)
			m.Write(r)
		}
	}
	lasting, passing := aheadRecords(now)
	write(lasting)
	compare("after writes")

	gone := time.Now().Unix() + 2
	for i := range passing {
		passing[i].Expiry = gone
	}
	write(passing)
	time.Sleep(time.Until(time.Unix(gone+1, 0)))
	compare("after an expiry")

	if err := harness.WantReply(http.MethodPost, c.Nodes[0].Base+"/segments/sports/replace", `{"with":"overlap"}`, http.StatusOK, ""); err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(m, func(key workload.Membership, _ int64) bool { return key.Segment == "sports" })
	for key, expiry := range m {
		if key.Segment == "overlap" {
			delete(m, key)
			m[workload.Membership{ID: key.ID, Segment: "sports"}] = expiry
		}
	}
	compare("after a replacement")

	harness.Command(t, "split", "--url", c.Nodes[0].Base).Want(t, 0, "3 shards")
	compare("after a split")
}
