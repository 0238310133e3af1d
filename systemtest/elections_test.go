package systemtest

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
)

// votersOfFirstShard waits until the shards are placed, and returns the voters of shard 0, its leader first.
func votersOfFirstShard(t *testing.T, c *harness.Cluster) (leader, second, third *harness.Node) {
	t.Helper()
	voters := harness.WaitPlaced(t, c.Nodes, c.Settings.Shards)[0].Voters
	harness.Eventually(t, time.Minute, "the first voter leading", func() error {
		if leader = c.LeaderOf(0); leader.ID != voters[0] {
			return fmt.Errorf("%s leads", leader.ID)
		}
		return nil
	})
	return leader, c.ByID(voters[1]), c.ByID(voters[2])
}

// addUsers writes so many new users in one request, and allows for an election. Their IDs do not compress.
func addUsers(t *testing.T, n *harness.Node, segment string, count int) {
	t.Helper()
	users := make([]map[string]string, count)
	for i := range users {
		users[i] = map[string]string{"ID": rand.Text() + rand.Text(), "segment": segment}
	}
	body, err := json.Marshal(users)
	if err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, 30*time.Second, "a write to "+n.ID, func() error {
		got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodPost, URL: n.Base + "/users", ContentType: "application/json", Body: body})
		if err == nil && got.Status != http.StatusOK {
			return errors.New(got.String())
		}
		return err
	})
}

func waitUsers(t *testing.T, n *harness.Node, segment string, want int64) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, "the count on "+n.ID, func() error {
		got, err := harness.GetCount(t.Context(), n.Base, segment)
		if err == nil && got != want {
			return fmt.Errorf("it is %d, want %d", got, want)
		}
		return err
	})
}

// The two voters that are left have never been in one configuration, as far as one of them knows.
func TestAVoterThatMissedAMoveElectsALeader(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 6, harness.Settings{Shards: 4})
	c.StartAll()
	leader, away, leaving := votersOfFirstShard(t, c)
	addUsers(t, leader, "a", 100)
	c.Kill(away)
	harness.Eventually(t, time.Minute, leaving.ID+" leaving", func() error {
		got, err := harness.SendWithin(t.Context(), time.Minute, harness.Request{
			Method: http.MethodPost, URL: leader.Base + "/cluster/leave", ContentType: "application/json", Body: fmt.Appendf(nil, `{"id":%q}`, leaving.ID),
		})
		if err == nil && got.Status != http.StatusOK && got.Status != http.StatusNotFound {
			return errors.New(got.String())
		}
		return err
	})
	c.Kill(leaving)
	addUsers(t, leader, "a", 100)
	c.Kill(leader)
	c.Start(away)
	addUsers(t, away, "a", 100)
	waitUsers(t, away, "a", 300)
}

func TestAFrozenSnapshotSenderIsSucceeded(t *testing.T) {
	harness.ParallelHeavy(t)
	const requests, users = 200, 500 // more entries than a log keeps, and a snapshot that takes seconds
	c := harness.StartCluster(t, harness.Settings{
		Shards: 1, Cluster: map[string]string{"move_bytes_per_second": "1MiB"},
		Raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}, LogLevel: "debug",
	})
	leader, behind, third := votersOfFirstShard(t, c)
	c.Kill(behind)
	for range requests {
		addUsers(t, leader, "a", users)
	}
	harness.Eventually(t, time.Minute, "the leader cutting its log", func() error {
		if first := firstKept(t, c.LeaderOf(0), 0); first < requests/10 {
			return fmt.Errorf("it begins with entry %d", first)
		}
		return nil
	})
	if c.LeaderOf(0) == third {
		leader, third = third, leader
	}
	c.Start(behind)
	harness.Eventually(t, 30*time.Second, "a snapshot on its way", func() error {
		if harness.LastFile(behind.Data, "groups", "shard-0", "snapshots", "*.tmp") == "" {
			return errors.New("none is")
		}
		return nil
	})
	c.Pause(leader)
	addUsers(t, third, "a", users)
	waitUsers(t, behind, "a", (requests+1)*users)
	c.Resume(leader)
	waitUsers(t, leader, "a", (requests+1)*users)
}
