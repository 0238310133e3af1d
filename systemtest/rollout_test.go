package systemtest

import (
	"path/filepath"
	"testing"
	"time"
)

// releasedWithPlacement is the first released version whose shards move and split.
const releasedWithPlacement = "9df4fd8"

// A cluster with a placement is upgraded as the manual says, under load, and splits while its versions differ.
func TestRolloutWaitsForFullStrength(t *testing.T) {
	old := filepath.Join(t.TempDir(), "headcount")
	buildIn(t, sourceOf(t, releasedWithPlacement), old)
	parallelLight(t)
	c := newCluster(t, 4, settings{shards: 2, raft: map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "64KiB"}})
	for _, n := range c.nodes {
		n.program = old
	}
	c.startAll()
	waitPlaced(t, c.nodes, 2)
	load := startLoad(t, bases(c.nodes), loadOptions{writers: 8, writes: 2000, perSecond: 1000, bucketSeconds: 60, seed: 1})
	first := c.nodes[0]
	for i, n := range c.nodes {
		if err := n.stop(); err != nil {
			t.Fatal(err)
		}
		if n != first {
			waitSaying(t, "node "+n.id+" does not answer", "healthcheck", first.base+"/readyz/full")
			c.waitReady(first)
		}
		n.program = headcountPath
		c.start(n)
		runTool(t, "healthcheck", "--wait", "1m", n.base+"/readyz/full").want(t, 0, "ok")
		if i == 1 {
			beginSplit(t, first, 4)
			waitPlaced(t, c.nodes, 4)
		}
	}
	result := load.finish()
	result.mustNotWait(t, 10*time.Second)
	verify(t, c.nodes, result.model, 60, "")
}
