package systemtest

import (
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/internal/testenv"
)

// awaitHealthy waits until no running node shows any finding.
func (c *cluster) awaitHealthy() {
	c.t.Helper()
	c.awaitFindings(findingWithin, "all findings ending", func(list []finding.Finding) bool { return len(list) == 0 })
}

// Writes, ticks, snapshots, purges, the copy and a split are all normal work.
func TestAHealthyClusterUnderLoadHasNoFindings(t *testing.T) {
	parallelHeavy(t)
	c := startCluster(t, settings{
		postgresURL: newDatabase(t), tickSchedule: "@every 5s",
		raft: map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "256KiB"},
	})
	waitPlaced(t, c.nodes, 2)
	c.awaitHealthy()
	load := startLoad(t, bases(c.nodes), usualLoad(t))
	for percent := range 100 {
		if load.reach(load.share(percent)); percent == 20 {
			runTool(t, "split", "--url", c.nodes[0].base).want(t, 0, "3 shards")
		}
		for _, n := range c.nodes {
			// Nodes that the machine does not let run for seconds are rightly taken for dead.
			if list, err := findingsOf(n); (err != nil || len(list) > 0) && load.stalled() < 2*time.Second {
				t.Fatalf("%s shows %#v (%v)", n.id, list, err)
			}
		}
	}
	load.finish()
}

func TestFindingsOfDeadNodes(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{})
	waitPlaced(t, c.nodes, 2)
	killed := time.Now().Unix()
	c.kill(c.nodes[2])
	if f := c.awaitFinding(finding.NodeDown, "n3"); f.Since < killed-1 || f.Since > time.Now().Unix() {
		t.Errorf("it was killed at %d, and is down since %d", killed, f.Since)
	}
	var first []finding.Finding
	c.awaitFindings(findingWithin, "the same single finding on both nodes", func(list []finding.Finding) bool {
		same := reflect.DeepEqual(first, list)
		first = list
		return same && len(list) == 1
	})
	for _, n := range c.running() {
		if err := wantReply(http.MethodGet, n.base+"/metrics", "", http.StatusOK, `headcount_finding{code="node-down",severity="critical",node_id="n3"} 1`); err != nil {
			t.Error(err)
		}
	}

	c.kill(c.nodes[1])
	c.awaitFinding(finding.NoMajority, "")
	if f := c.awaitFinding(finding.ShardDown, ""); !slices.Equal(f.Shards, []int{0, 1}) || !strings.Contains(f.Advice, "n2, n3") {
		t.Errorf("%#v", f)
	}

	t.Log("a node that starts alone never says that all is well")
	c.kill(c.nodes[0])
	c.start(c.nodes[0])
	c.awaitFindings(findingWithin, "an answer", func(list []finding.Finding) bool {
		if len(list) == 0 {
			t.Fatal("it shows no finding")
		}
		return true
	})
	c.start(c.nodes[1])
	c.start(c.nodes[2])
	c.awaitHealthy()
}

// The limit is reached while a node is down, which must not keep the finding from being recorded.
func TestRefusedSegmentsOutlastLeadersAndRestarts(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{cluster: map[string]string{"segments_max": "2"}})
	waitPlaced(t, c.nodes, 2)
	first := c.nodes[0]
	c.kill(c.nodes[2])
	runTool(t, "put", "u1", "first", "--url", first.base).want(t, 0, "created")
	runTool(t, "put", "u1", "second", "--url", first.base).want(t, 0, "created")
	runTool(t, "put", "u1", "third", "--url", first.base).want(t, 1, "422")
	c.awaitFinding(finding.SegmentsFull, "")
	c.awaitRecorded(first, finding.SegmentsFull)
	found := c.awaitFinding(finding.SegmentsFull, "")

	c.kill(c.running()...)
	c.start(first)
	if f := c.awaitFinding(finding.SegmentsFull, ""); f.Since != found.Since {
		t.Errorf("on a node that starts alone, it is since %d, not %d", f.Since, found.Since)
	}
	c.kill(first)
	c.start(c.nodes[1])
	c.start(c.nodes[2])
	c.waitReady(c.running()...)
	c.awaitFinding(finding.NodeDown, first.id)
	if f := c.awaitFinding(finding.SegmentsFull, ""); f.Since != found.Since {
		t.Errorf("under another leader, it is since %d, not %d", f.Since, found.Since)
	}
	c.start(first)
	c.waitReady(first)

	runTool(t, "set", "cluster.segments_max", "3", "--url", first.base).want(t, 0, "set")
	c.awaitNoFinding(finding.SegmentsFull)
	runTool(t, "put", "u1", "third", "--url", first.base).want(t, 0, "created")
	if f := c.awaitFinding(finding.SegmentsFull, ""); f.Since <= found.Since {
		t.Errorf("the second time is since %d, and the first was since %d", f.Since, found.Since)
	}

	t.Log("a dismissal does not hide the writes that are refused after it")
	runTool(t, "dismiss", "segments-full", "--url", first.base).want(t, 0, "dismissed")
	c.awaitNoFinding(finding.SegmentsFull)
	eventually(t, findingWithin, "the finding coming back", func() error { // a leader that hands over forgets a refusal
		runTool(t, "put", "u1", "fourth", "--url", first.base).want(t, 1, "422")
		if got := runTool(t, "status", "--check", "--url", first.base); !strings.Contains(got.stdout, "CRITICAL segments-full") {
			return errors.New(got.stdout)
		}
		return nil
	})
	c.awaitFinding(finding.SegmentsFull, "")
}

// awaitRecorded waits until a node's copy of the cluster's document has a finding.
func (c *cluster) awaitRecorded(n *node, code finding.Code) {
	c.t.Helper()
	eventually(c.t, findingWithin, n.id+" storing "+string(code), func() error {
		if len(testenv.FilesWith(c.t, n.data, `"`+string(code)+`"`)) < 2 { // the log, and the stored document
			return errors.New("its files do not have it")
		}
		return nil
	})
}

// All nodes come back with clocks that are a day ahead. Nothing is purged until the time is certain.
func TestFindingsWhileTheTimeIsInDoubt(t *testing.T) {
	program := buildWithClock(t)
	parallelLight(t)
	c := newCluster(t, 3, settings{shards: 1, cluster: map[string]string{"purge_within": "10s"}})
	for _, n := range c.nodes {
		c.giveClock(n, program)
	}
	c.startAll()
	c.waitReady(c.nodes...)
	joinForDefault(t, c.nodes[0], "u1", "sports")
	c.kill(c.nodes...)
	for _, n := range c.nodes {
		setClock(t, n, 24*time.Hour)
	}
	c.startAll()
	c.awaitFinding(finding.TimeInDoubt, "")
	c.awaitFinding(finding.PurgeOverdue, "n2")
	for _, n := range c.nodes {
		setClock(t, n, 0)
	}
	c.awaitHealthy()
}
