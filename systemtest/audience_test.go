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
)

type audienceReply struct {
	UsersCount    int64          `json:"usersCount"`
	Segments      []segmentCount `json:"segments"`
	EmptySegments []string       `json:"emptySegments"`
}

// plainAudience is an expression, and what it means for a user who is in some segments.
type plainAudience struct {
	text   string
	titles []string
	has    func(in ...bool) bool // by title
}

// audience is the reply of /audience/segments at an instant.
func (m model) audience(a plainAudience, at int64) (want audienceReply) {
	users, others := map[string]bool{}, model{}
	empty := slices.Clone(a.titles)
	for key, expiry := range m {
		var in []bool
		for _, title := range a.titles {
			in = append(in, m[membership{key.id, title}] > at)
		}
		if expiry > at {
			empty = slices.DeleteFunc(empty, func(title string) bool { return title == key.segment })
		}
		if a.has(in...) {
			if users[key.id] = true; !slices.Contains(a.titles, key.segment) {
				others[key] = expiry
			}
		}
	}
	return audienceReply{int64(len(users)), others.counts(time.Unix(at, 0)), empty}
}

// compareAudience asks a node for the size and the ranking of an audience. at is 0 for now.
func compareAudience(ctx context.Context, n *node, m model, a plainAudience, at int64) error {
	query := url.Values{"q": {a.text}, "consistency": {"linearizable"}}
	if at != 0 {
		query.Set("at", fmt.Sprint(at))
	}
	want := m.audience(a, max(at, time.Now().Unix()))
	for path, segments := range map[string][]segmentCount{"count?": nil, "segments?limit=1000&": want.Segments} {
		var got audienceReply
		if err := get(ctx, n.base+"/audience/"+path+query.Encode(), &got); err != nil {
			return err
		}
		if got.UsersCount != want.UsersCount || !slices.Equal(got.EmptySegments, want.EmptySegments) || !slices.Equal(got.Segments, segments) {
			return fmt.Errorf("%s answers %s%s with %+v, want %+v", n.id, path, query.Encode(), got, want)
		}
	}
	return nil
}

// compareLookup asks a node for many users in one request.
func compareLookup(ctx context.Context, n *node, m model, ids []string, bucketSeconds int64) error {
	body, err := json.Marshal(map[string][]string{"IDs": ids})
	if err != nil {
		return err
	}
	got, err := send(ctx, request{method: http.MethodPost, url: n.base + "/users/lookup?consistency=linearizable", contentType: "application/json", body: body})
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
	if err := json.Unmarshal(got.body, &found); err != nil || got.status != http.StatusOK || len(found.Users) != len(ids) {
		return fmt.Errorf("%s answers a lookup of %d users with %v", n.id, len(ids), got)
	}
	held, want := model{}, model{}
	for _, user := range found.Users {
		for _, s := range user.Segments {
			held[membership{user.ID, s.Title}] = s.ExpiredSegment
		}
	}
	for key, expiry := range m {
		if slices.Contains(ids, key.id) && expiry > time.Now().Unix() {
			want[key] = bucketOf(expiry, bucketSeconds)
		}
	}
	return sameMap(held, want)
}

// Every node answers as the plain map does, now and at later instants: after writes, an expiry, a replacement
// and a split. There are more nodes than replicas, so one holds nothing.
func TestAudiencesOnEveryNode(t *testing.T) {
	parallelLight(t)
	c := newCluster(t, 4, settings{bucketWidth: "1s", cluster: map[string]string{"replicas": "1"}})
	c.startAll()
	c.waitReady(c.nodes...)
	m, now := model{}, time.Now().Unix()
	compare := func(when string) {
		t.Helper()
		for _, n := range c.nodes {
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
			if err := compareLookup(t.Context(), n, m, append(sampleUsers(m, 100), "nobody"), 1); err != nil {
				t.Fatalf("%s: %v", when, err)
			}
		}
	}
	write := func(records []record) {
		for i, r := range records {
			mustWrite(t, c.nodes[i%len(c.nodes)], r)
			m.write(r)
		}
	}
	lasting, passing := aheadRecords(now)
	write(lasting)
	compare("after writes")

	gone := time.Now().Unix() + 2
	for i := range passing {
		passing[i].expiry = gone
	}
	write(passing)
	time.Sleep(time.Until(time.Unix(gone+1, 0)))
	compare("after an expiry")

	if err := wantReply(http.MethodPost, c.nodes[0].base+"/segments/sports/replace", `{"with":"overlap"}`, http.StatusOK, ""); err != nil {
		t.Fatal(err)
	}
	maps.DeleteFunc(m, func(key membership, _ int64) bool { return key.segment == "sports" })
	for key, expiry := range m {
		if key.segment == "overlap" {
			delete(m, key)
			m[membership{key.id, "sports"}] = expiry
		}
	}
	compare("after a replacement")

	runTool(t, "split", "--url", c.nodes[0].base).want(t, 0, "3 shards")
	compare("after a split")
}
