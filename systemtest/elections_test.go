package systemtest

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"
)

// votersOfFirstShard waits until the shards are placed, and returns the voters of shard 0, its leader first.
func votersOfFirstShard(t *testing.T, c *cluster) (leader, second, third *node) {
	t.Helper()
	voters := waitPlaced(t, c.nodes, c.settings.shards)[0].Voters
	eventually(t, time.Minute, "the first voter leading", func() error {
		if leader = c.leaderOf(0); leader.id != voters[0] {
			return fmt.Errorf("%s leads", leader.id)
		}
		return nil
	})
	return leader, c.byID(voters[1]), c.byID(voters[2])
}

// addUsers writes so many new users in one request, and allows for an election. Their IDs do not compress.
func addUsers(t *testing.T, n *node, segment string, count int) {
	t.Helper()
	users := make([]map[string]string, count)
	for i := range users {
		users[i] = map[string]string{"ID": rand.Text() + rand.Text(), "segment": segment}
	}
	body, err := json.Marshal(users)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, 30*time.Second, "a write to "+n.id, func() error {
		got, err := send(t.Context(), request{method: http.MethodPost, url: n.base + "/users", contentType: "application/json", body: body})
		if err == nil && got.status != http.StatusOK {
			return errors.New(got.String())
		}
		return err
	})
}

func waitUsers(t *testing.T, n *node, segment string, want int64) {
	t.Helper()
	eventually(t, 30*time.Second, "the count on "+n.id, func() error {
		got, err := getCount(t.Context(), n.base, segment)
		if err == nil && got != want {
			return fmt.Errorf("it is %d, want %d", got, want)
		}
		return err
	})
}

// The two voters that are left have never been in one configuration, as far as one of them knows.
func TestAVoterThatMissedAMoveElectsALeader(t *testing.T) {
	parallelLight(t)
	c := newCluster(t, 6, settings{shards: 4})
	c.startAll()
	leader, away, leaving := votersOfFirstShard(t, c)
	addUsers(t, leader, "a", 100)
	c.kill(away)
	eventually(t, time.Minute, leaving.id+" leaving", func() error {
		got, err := sendWithin(t.Context(), time.Minute, request{
			method: http.MethodPost, url: leader.base + "/cluster/leave", contentType: "application/json", body: fmt.Appendf(nil, `{"id":%q}`, leaving.id),
		})
		if err == nil && got.status != http.StatusOK && got.status != http.StatusNotFound {
			return errors.New(got.String())
		}
		return err
	})
	c.kill(leaving)
	addUsers(t, leader, "a", 100)
	c.kill(leader)
	c.start(away)
	addUsers(t, away, "a", 100)
	waitUsers(t, away, "a", 300)
}

func TestAFrozenSnapshotSenderIsSucceeded(t *testing.T) {
	parallelHeavy(t)
	const requests, users = 200, 500 // more entries than a log keeps, and a snapshot that takes seconds
	c := startCluster(t, settings{
		shards: 1, cluster: map[string]string{"move_bytes_per_second": "1MiB"},
		raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}, logLevel: "debug",
	})
	leader, behind, third := votersOfFirstShard(t, c)
	c.kill(behind)
	for range requests {
		addUsers(t, leader, "a", users)
	}
	eventually(t, time.Minute, "the leader cutting its log", func() error {
		if first := firstKept(t, c.leaderOf(0), 0); first < requests/10 {
			return fmt.Errorf("it begins with entry %d", first)
		}
		return nil
	})
	if c.leaderOf(0) == third {
		leader, third = third, leader
	}
	c.start(behind)
	eventually(t, 30*time.Second, "a snapshot on its way", func() error {
		if last(behind.data, "groups", "shard-0", "snapshots", "*.tmp") == "" {
			return errors.New("none is")
		}
		return nil
	})
	c.pause(leader)
	addUsers(t, third, "a", users)
	waitUsers(t, behind, "a", (requests+1)*users)
	c.resume(leader)
	waitUsers(t, leader, "a", (requests+1)*users)
}
