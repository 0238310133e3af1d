package systemtest

import (
	"fmt"
	"slices"
	"time"

	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// followFeed watches segments, and has them change from now on. The webhook is in the cluster's file already.
func (c *chaos) followFeed(seed uint64) {
	for _, segment := range workload.ChurnSegments {
		follow.Watch(c.T, c.Nodes[0], segment)
	}
	c.reader = follow.StartReader(c.T, c.Nodes, seed)
	c.churn = workload.StartChurn(c.load)
}

// restartPostgres kills the server, or in every second round stops it in order.
func (c *chaos) restartPostgres() func() {
	if c.made["PostgreSQL restart"]%2 == 0 {
		c.database.Kill()
	} else {
		c.database.Stop()
	}
	return c.database.Start
}

// checkFeed wants the reader and the webhook to have the same events, and these to give the members. The load is paused.
func (c *chaos) checkFeed() {
	c.T.Helper()
	c.waitForFeed("the feed giving the members", func() error {
		for _, segment := range workload.ChurnSegments {
			if err := c.reader.Compare(c.T.Context(), c.Nodes[0], segment); err != nil {
				return err
			}
		}
		if read, received := c.reader.Events(), c.receiver.Events(); !slices.Equal(read, received) {
			return fmt.Errorf("the reader's %d events differ from the webhook's %d", len(read), len(received))
		}
		return c.churn.CompareEntries(c.reader.Entries)
	})
}

func (c *chaos) feedTotals() map[string]map[string]int {
	return map[string]map[string]int{"reader": c.reader.Totals(), "webhook": c.receiver.Totals(), "writer": c.churn.Totals()}
}

// wantEveryEvent fails a run in which a kind of event, or a fault of a reader, does not happen.
func (c *chaos) wantEveryEvent() {
	c.T.Helper()
	c.waitForFeed("every kind of event", func() error {
		for who, totals := range c.feedTotals() {
			for what, times := range totals {
				if times == 0 {
					return fmt.Errorf("the %s has no %q", who, what)
				}
			}
		}
		return nil
	})
}

// waitForFeed allows for the end of a bucket, and the two minutes within which its expiries are reported.
func (c *chaos) waitForFeed(what string, check func() error) {
	c.T.Helper()
	err := harness.Poll(harness.Scaled(3*time.Minute), harness.PollEvery, func() error {
		if c.T.Failed() { // a reader has said why
			c.T.FailNow()
		}
		return check()
	})
	if err != nil {
		c.T.Fatalf("%s: %v", what, err)
	}
}
