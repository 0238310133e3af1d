package systemtest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
)

// Two of three clocks are a year ahead for a while, and a node restarts meanwhile: no count changes,
// nothing is drained, and the nodes say whose clocks are wrong.
func TestClocksAhead(t *testing.T) {
	program := buildWithClock(t)
	parallelLight(t)
	const year = 365 * 24 * time.Hour
	c := newCluster(t, 3, settings{bucketWidth: "2s", tickSchedule: "@every 2s"})
	for _, n := range c.nodes {
		c.giveClock(n, program)
	}
	c.startAll()
	c.waitReady(c.nodes...)
	for i := range 20 {
		joinForDefault(t, c.nodes[i%3], fmt.Sprintf("u%d", i), "sports")
	}
	wrong, right := c.nodes[:2], c.nodes[2]
	for _, n := range wrong {
		setClock(t, n, year)
	}
	for _, n := range wrong {
		eventually(t, 5*time.Second, n.id+" telling that its clock is wrong", func() error {
			if err := ready(n); err == nil || !strings.Contains(err.Error(), "the clock of "+n.id+" is 8760h0m0s ahead") {
				return fmt.Errorf("readiness: %v", err)
			}
			return nil
		})
	}
	if err := ready(right); err != nil {
		t.Errorf("the node whose clock is right: %v", err)
	}
	for _, n := range wrong {
		c.awaitFinding(finding.ClockWrong, n.id)
		c.awaitFinding(finding.NodeNotReady, n.id)
	}
	joinForDefault(t, wrong[0], "late", "news")
	if err := wrong[1].stop(); err != nil {
		t.Error(err)
	}
	c.start(wrong[1])
	eventually(t, 20*time.Second, "the restarted node counting by the cluster's time", func() error {
		if count, err := getCount(context.Background(), wrong[1].base, "sports"); err != nil || count != 20 {
			return fmt.Errorf("it counts %d: %v", count, err)
		}
		return nil
	})
	awaitTick(t, c, watermarks(t, c))
	wantCount(t, c, "sports", 20)
	wantCount(t, c, "news", 1)

	for _, n := range wrong {
		setClock(t, n, 0)
	}
	c.waitReady(c.nodes...)
	c.awaitHealthy()
	joinForDefault(t, right, "new", "sports")
	eventually(t, 5*time.Second, "the new member on all nodes", func() error {
		for _, n := range c.nodes {
			if count, err := getCount(context.Background(), n.base, "sports"); err != nil || count != 21 {
				return fmt.Errorf("%s counts %d: %v", n.id, count, err)
			}
		}
		return nil
	})
	for _, id := range []string{"late", "new"} {
		held, err := getMemberships(context.Background(), right.base, id)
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
func joinForDefault(t *testing.T, n *node, id, segment string) {
	t.Helper()
	body := fmt.Sprintf(`{"ID":%q,"segment":%q}`, id, segment)
	got, err := send(context.Background(), request{method: http.MethodPost, url: n.base + "/users", contentType: "application/json", body: []byte(body)})
	if err != nil || got.status != http.StatusCreated {
		t.Fatalf("POST /users to %s: %v, %v", n.id, got, err)
	}
}
