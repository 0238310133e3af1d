package systemtest

import (
	"math/rand/v2"
	"strconv"
	"testing"
	"time"
)

// TestRandomDamage harms files of one node after the other, HEADCOUNT_SYSTEMTEST_DAMAGES times. Each
// second time that node and one that was away have to do without the third: it alone has all that
// was acknowledged, so whatever the two of them answer must be that, or nothing.
func TestRandomDamage(t *testing.T) {
	parallelLight(t)
	times, err := strconv.Atoi(environment("HEADCOUNT_SYSTEMTEST_DAMAGES", "4"))
	if err != nil {
		t.Fatal(err)
	}
	seed := chaosSeed(t)
	c := &chaos{
		cluster: startCluster(t, settings{shards: chaosShards(seed, 3), raft: map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"}}),
		rng:     rand.New(rand.NewPCG(seed, 0)), busy: map[*node]bool{},
	}
	c.load = startLoad(t, bases(c.nodes), loadOptions{
		writers: 16, writes: 1000, perSecond: 5000, bucketSeconds: 60, seed: seed, acknowledgeMax: 5 * time.Minute,
	})
	for i := range times {
		nodes := c.members()
		c.rng.Shuffle(len(nodes), func(a, b int) { nodes[a], nodes[b] = nodes[b], nodes[a] })
		harmed, behind, whole := nodes[0], nodes[1], nodes[2]
		if i%2 == 0 {
			c.kill(harmed)
			c.damage(harmed)
			c.start(harmed)
		} else {
			c.kill(behind)
			c.load.reach(c.load.acked.Load() + 200)
			c.load.calm.Lock()
			c.kill(harmed, whole)
			c.damage(harmed)
			c.start(harmed)
			c.start(behind)
			c.wantTruthOrNothing(4*time.Second, harmed, behind)
			c.start(whole)
			c.load.calm.Unlock()
		}
		c.load.reach(c.load.acked.Load() + 200)
		c.check("")
	}
	c.load.finish()
}

// wantTruthOrNothing asks nodes for so long, while nothing is written, and wants those that say
// they are ready to have what was acknowledged.
func (c *chaos) wantTruthOrNothing(length time.Duration, nodes ...*node) {
	c.t.Helper()
	want := c.load.model()
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, n := range nodes {
			if ready(n) != nil {
				continue
			}
			if err := compareCounts(n, want); err != nil && ready(n) == nil {
				c.t.Fatalf("%s says it is ready: %v", n.id, err)
			}
		}
	}
}
