package systemtest

import (
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// A cluster with a placement is upgraded as the manual says, under load, and splits while its releases differ.
func TestRolloutWaitsForFullStrength(t *testing.T) {
	old := lastRelease.program(t)
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 4, harness.Settings{Shards: 2, Raft: map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"}})
	for _, n := range c.Nodes {
		n.Program = old
	}
	c.StartAll()
	harness.WaitPlaced(t, c.Nodes, 2)
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Options{Writers: 8, Writes: 2000, PerSecond: 1000, BucketSeconds: 60, Seed: 1})
	first := c.Nodes[0]
	for i, n := range c.Nodes {
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		if n != first {
			harness.WaitSaying(t, "node "+n.ID+" does not answer", "healthcheck", first.Base+"/readyz/full")
			c.WaitReady(first)
		}
		n.Program = harness.Program
		c.Start(n)
		harness.Command(t, "healthcheck", "--wait", "1m", n.Base+"/readyz/full").Want(t, 0, "ok")
		if i == 1 {
			beginSplit(t, first, 4)
			harness.WaitPlaced(t, c.Nodes, 4)
		}
	}
	result := load.Finish()
	result.MustNotWait(t, 10*time.Second)
	workload.Verify(t, c.Nodes, result.Model, 60, "")
}
