package systemtest

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// TestRandomDamage harms files of one node after the other, HEADCOUNT_SYSTEMTEST_DAMAGES times. Each
// second time that node and one that was away have to do without the third: it alone has all that
// was acknowledged, so whatever the two of them answer must be that, or nothing.
func TestRandomDamage(t *testing.T) {
	harness.ParallelLight(t)
	times, err := strconv.Atoi(harness.Getenv("HEADCOUNT_SYSTEMTEST_DAMAGES", "4"))
	if err != nil {
		t.Fatal(err)
	}
	seed := chaosSeed(t)
	c := &chaos{
		Cluster: harness.StartCluster(t, harness.Settings{Shards: chaosShards(seed, 3), Raft: map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"}}),
		rng:     rand.New(rand.NewPCG(seed, 0)), busy: map[*harness.Node]bool{},
	}
	c.load = workload.Start(t, harness.Bases(c.Nodes), workload.Options{
		Writers: 16, Writes: 1000, PerSecond: 5000, BucketSeconds: 60, Seed: seed, AcknowledgeMax: 5 * time.Minute,
	})
	for i := range times {
		nodes := c.members()
		c.rng.Shuffle(len(nodes), func(a, b int) { nodes[a], nodes[b] = nodes[b], nodes[a] })
		harmed, behind, whole := nodes[0], nodes[1], nodes[2]
		if i%2 == 0 {
			c.Kill(harmed)
			c.damage(harmed)
			c.Start(harmed)
		} else {
			c.Kill(behind)
			c.load.Reach(c.load.Acknowledged() + 200)
			c.load.Pause()
			c.Kill(harmed, whole)
			c.damage(harmed)
			c.Start(harmed)
			c.Start(behind)
			c.wantTruthOrNothing(4*time.Second, harmed, behind)
			c.Start(whole)
			c.load.Resume()
		}
		c.load.Reach(c.load.Acknowledged() + 200)
		c.check("")
	}
	c.load.Finish()
}

// wantTruthOrNothing asks nodes for so long, while nothing is written, and wants those that say
// they are ready to have what was acknowledged.
func (c *chaos) wantTruthOrNothing(length time.Duration, nodes ...*harness.Node) {
	c.T.Helper()
	want := c.load.Model()
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, n := range nodes {
			if harness.Ready(n) != nil {
				continue
			}
			if err := workload.CompareCounts(n, want); err != nil && harness.Ready(n) == nil {
				c.T.Fatalf("%s says it is ready: %v", n.ID, err)
			}
		}
	}
}
