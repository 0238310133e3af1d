package resize_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/client"
	"headcount/tools/resize"
)

func TestDrainWaitsUntilOthersLead(t *testing.T) {
	status := func(alive bool, clusterLeader, shardLeader string) string {
		return fmt.Sprintf(`{"cluster":{"leader":%q},"nodes":[{"id":"n1","alive":%t}],
			"shards":[{"shard":0,"voters":["n4"]},{"shard":1,"leader":%q,"voters":["n1","n2"]}]}`, clusterLeader, alive, shardLeader)
	}
	for name, c := range map[string]struct {
		statuses []string
		patience time.Duration
		failure  string
	}{
		"handed over":       {[]string{status(true, "n2", "n1"), status(true, "n2", "n2")}, time.Minute, ""},
		"down":              {[]string{status(false, "n2", "")}, 0, ""},
		"leads":             {[]string{status(true, "n1", "n1")}, 0, "n1 stays marked as drained, but after 0s it still leads the cluster group, it still leads shard 1."},
		"election":          {[]string{status(true, "n2", "")}, 0, "after 0s shard 1 has no leader."},
		"asked node starts": {[]string{`{}`}, 0, "the cluster group has no leader"},
	} {
		t.Run(name, func(t *testing.T) {
			var looks atomic.Int32
			node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				reply := "{}"
				if r.URL.Path == "/cluster" {
					reply = c.statuses[looks.Add(1)-1]
				}
				fmt.Fprint(w, reply)
			}))
			defer node.Close()
			headcount, err := client.New(client.Options{}, node.URL)
			if err != nil {
				t.Fatal(err)
			}
			defer headcount.Close()
			err = resize.Drain(t.Context(), headcount, "n1", c.patience)
			if (err == nil) != (c.failure == "") || !strings.Contains(fmt.Sprint(err), c.failure) || int(looks.Load()) != len(c.statuses) {
				t.Errorf("%v after %d looks, want %q", err, looks.Load(), c.failure)
			}
		})
	}
}
