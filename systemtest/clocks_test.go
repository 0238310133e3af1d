package systemtest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
)

// Two of three clocks are a year ahead for a while, and a node restarts meanwhile: no count changes,
// nothing is drained, and the nodes say whose clocks are wrong.
func TestClocksAhead(t *testing.T) {
	program := harness.BuildWithClock(t)
	harness.ParallelLight(t)
	const year = 365 * 24 * time.Hour
	c := harness.NewCluster(t, 3, harness.Settings{BucketWidth: "2s", TickSchedule: "@every 2s"})
	for _, n := range c.Nodes {
		c.GiveClock(n, program)
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	for i := range 20 {
		joinForDefault(t, c.Nodes[i%3], fmt.Sprintf("u%d", i), "sports")
	}
	wrong, right := c.Nodes[:2], c.Nodes[2]
	for _, n := range wrong {
		harness.SetClock(t, n, year)
	}
	for _, n := range wrong {
		harness.Eventually(t, 5*time.Second, n.ID+" telling that its clock is wrong", func() error {
			if err := harness.Ready(n); err == nil || !strings.Contains(err.Error(), "the clock of "+n.ID+" is 8760h0m0s ahead") {
				return fmt.Errorf("readiness: %v", err)
			}
			return nil
		})
	}
	if err := harness.Ready(right); err != nil {
		t.Errorf("the node whose clock is right: %v", err)
	}
	for _, n := range wrong {
		c.AwaitFinding(finding.ClockWrong, n.ID)
		c.AwaitFinding(finding.NodeNotReady, n.ID)
	}
	joinForDefault(t, wrong[0], "late", "news")
	if err := wrong[1].Stop(); err != nil {
		t.Error(err)
	}
	c.Start(wrong[1])
	harness.Eventually(t, 20*time.Second, "the restarted node counting by the cluster's time", func() error {
		if count, err := harness.GetCount(context.Background(), wrong[1].Base, "sports"); err != nil || count != 20 {
			return fmt.Errorf("it counts %d: %v", count, err)
		}
		return nil
	})
	awaitTick(t, c, watermarks(t, c))
	wantCount(t, c, "sports", 20)
	wantCount(t, c, "news", 1)

	for _, n := range wrong {
		harness.SetClock(t, n, 0)
	}
	c.WaitReady(c.Nodes...)
	c.AwaitHealthy()
	joinForDefault(t, right, "new", "sports")
	harness.Eventually(t, 5*time.Second, "the new member on all nodes", func() error {
		for _, n := range c.Nodes {
			if count, err := harness.GetCount(context.Background(), n.Base, "sports"); err != nil || count != 21 {
				return fmt.Errorf("%s counts %d: %v", n.ID, count, err)
			}
		}
		return nil
	})
	for _, id := range []string{"late", "new"} {
		held, err := harness.GetMemberships(context.Background(), right.Base, id)
		if err != nil {
			t.Fatal(err)
		}
		for segment, expiry := range held {
			if left := time.Until(time.Unix(expiry, 0)); (left - 14*24*time.Hour).Abs() > time.Minute {
				t.Errorf("%s is in %s for %v, want 14 days", id, segment, left)
			}
		}
	}
}

// joinForDefault writes a membership without an expiry.
func joinForDefault(t *testing.T, n *harness.Node, id, segment string) {
	t.Helper()
	body := fmt.Sprintf(`{"ID":%q,"segment":%q}`, id, segment)
	got, err := harness.Send(context.Background(), harness.Request{Method: http.MethodPost, URL: n.Base + "/users", ContentType: "application/json", Body: []byte(body)})
	if err != nil || got.Status != http.StatusCreated {
		t.Fatalf("POST /users to %s: %v, %v", n.ID, got, err)
	}
}
