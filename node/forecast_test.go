package node

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"
)

// Users of many shards, each in its own segments until its own day: every node adds
// up the same.
func TestEveryNodeLooksAhead(t *testing.T) {
	const days, users = 10, 60
	c := newTestCluster(t, 3, 3)
	c.startAll()
	at := Read{Linearizable: true}
	now := time.Now().Truncate(time.Second)
	for u := range users {
		id := fmt.Sprint("u", u)
		for title, in := range map[string]bool{"RU": true, "a,b": u%2 == 0, "c": u%3 == 0} {
			if !in {
				continue
			}
			// Half an hour beside the full day, as a bucket may end a minute late.
			mustWrite(t, c.nodes["n1"], put(id, title, now.Add(time.Duration(u%days)*24*time.Hour+30*time.Minute)))
		}
	}
	const day = 24 * 60 * 60
	for id, n := range c.nodes {
		points, err := n.Forecast(at, []byte("RU"), now.Unix()+days*day+60, day)
		if err != nil || len(points) != days+1 {
			t.Fatalf("%s: %v, %v", id, points, err)
		}
		for i, p := range points {
			if want := int64(users - users/days*i); p.UsersCount != want || p.At != points[0].At+int64(i)*day {
				t.Errorf("%s: point %d is %+v, want %d users", id, i, p, want)
			}
		}
		view, err := n.CountsAt(at, now.Unix()+(days-1)*day)
		if err != nil || string(bytes.TrimSpace(view.Body)) != `[{"title":"RU","usersCount":6},{"title":"c","usersCount":2}]` {
			t.Errorf("%s: %s, %v", id, view.Body, err)
		}
		overlap, err := n.Overlap(t.Context(), at, []string{"c", "a,b"})
		want := Overlap{Segments: []SegmentCount{{Title: "c", UsersCount: 20}, {Title: "a,b", UsersCount: 30}}, Intersection: 10, Union: 40}
		if err != nil || !reflect.DeepEqual(overlap, want) {
			t.Errorf("%s: %+v, %v, want %+v", id, overlap, err, want)
		}
		if points, err := n.Forecast(at, []byte("nobody"), 0, 1); err != nil || len(points) != 1 || points[0].UsersCount != 0 {
			t.Errorf("%s: until before now: %v, %v", id, points, err)
		}
	}
	never := Read{Min: []ShardIndex{{Shard: 99}}}
	n := c.nodes["n2"]
	_, countsErr := n.CountsAt(never, 0)
	_, forecastErr := n.Forecast(never, []byte("RU"), 0, 1)
	_, overlapErr := n.Overlap(t.Context(), never, []string{"RU", "c"})
	_, historyErr := n.History(never, []byte("RU"), 0, 1)
	for _, err := range []error{countsErr, forecastErr, overlapErr, historyErr} {
		if _, ok := errors.AsType[*Invalid](err); !ok {
			t.Errorf("a version of another cluster: %v", err)
		}
	}
}
