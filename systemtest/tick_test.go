package systemtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// The drain by ticks: counted until it expires, gone soon after, on every node.
func TestTickEveryTwoSeconds(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{BucketWidth: "1s", TickSchedule: "@every 2s"})
	var expiry int64
	for lifetime := int64(3); ; lifetime *= 2 {
		expiry = time.Now().Unix() + lifetime
		workload.MustWrite(t, c.Nodes[0], workload.NewRecord("u104010", "sports", expiry))
		err := everyNodeCounts(c, "sports", 1)
		if err == nil {
			break
		} else if time.Now().Unix() < expiry { // or the machine was too slow
			t.Fatal(err)
		}
	}
	harness.Eventually(t, time.Minute, "the expiry", func() error { return everyNodeCounts(c, "sports", 0) })
	if now := time.Now().Unix(); now < expiry {
		t.Errorf("it is gone %d s early", expiry-now)
	}
	awaitTick(t, c, watermarks(t, c))
	wantCount(t, c, "sports", 0)
}

func everyNodeCounts(c *harness.Cluster, segment string, want int) (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, harness.WantReply(http.MethodGet, n.Base+"/segments/"+segment+"/count?consistency=linearizable", "", http.StatusOK, fmt.Sprintf(`"usersCount":%d}`, want)))
	}
	return err
}

// farTick is a daily schedule whose next tick is about twelve hours away.
func farTick() string { return fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24) }

// Without a tick near, a membership stops counting within a bucket width.
func TestTickDaily(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{BucketWidth: "1s", TickSchedule: farTick()})
	before := watermarks(t, c)
	expiry := time.Now().Unix() + 8
	workload.MustWrite(t, c.Nodes[1], workload.NewRecord("u104010", "sports", expiry))

	time.Sleep(time.Until(time.Unix(expiry, 0).Add(-4 * time.Second)))
	wantCount(t, c, "sports", 1)
	// One bucket width, and a second for a node that polls its clock.
	time.Sleep(time.Until(time.Unix(expiry, 0).Add(2 * time.Second)))
	wantCount(t, c, "sports", 0)
	for id, now := range watermarks(t, c) {
		if now != before[id] {
			t.Errorf("the watermark of %s moved from %s to %s with the next tick hours away", id, before[id], now)
		}
	}
}

// awaitTick waits until every shard has had a tick since it had some watermarks.
func awaitTick(t *testing.T, c *harness.Cluster, before map[string]string) {
	t.Helper()
	harness.Eventually(t, 10*time.Second, "the watermark of every shard moving on every node", func() error {
		for id, now := range watermarks(t, c) {
			if now == before[id] {
				return fmt.Errorf("the watermark of %s is still %s", id, now)
			}
		}
		return nil
	})
}

// watermarks returns the watermark of every shard on every node, as text. A node learns them from
// the leaders.
func watermarks(t *testing.T, c *harness.Cluster) map[string]string {
	t.Helper()
	marks := map[string]string{}
	for _, n := range c.Nodes {
		harness.Eventually(t, 10*time.Second, "the leaders' watermarks at "+n.ID, func() error {
			view, err := harness.GetCluster(context.Background(), n.Base)
			if err != nil {
				return err
			}
			for _, shard := range view.Shards {
				if shard.Leader == "" {
					return fmt.Errorf("nobody leads shard %d", shard.Shard)
				}
				marks[fmt.Sprintf("shard %d on %s", shard.Shard, n.ID)] = string(shard.Watermark)
			}
			return nil
		})
	}
	if len(marks) == 0 {
		t.Fatal("no watermark is listed")
	}
	return marks
}

// wantCount wants the same count on all nodes, now, listed and alone.
func wantCount(t *testing.T, c *harness.Cluster, segment string, want int64) {
	t.Helper()
	for _, n := range c.Running() {
		got, err := harness.GetCount(context.Background(), n.Base, segment)
		if err != nil {
			t.Fatal(err)
		}
		if got != want {
			t.Errorf("%s counts %d in %q, want %d", n.ID, got, segment, want)
		}
		listed, err := harness.GetCounts(context.Background(), n.Base)
		if err != nil {
			t.Fatal(err)
		}
		got = 0
		for _, count := range listed {
			if count.Title == segment {
				got = count.UsersCount
			}
		}
		if got != want {
			t.Errorf("%s lists %d in %q, want %d", n.ID, got, segment, want)
		}
	}
}
