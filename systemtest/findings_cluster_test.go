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
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// Writes, ticks, snapshots, purges, the copy and a split are all normal work.
func TestAHealthyClusterUnderLoadHasNoFindings(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.StartCluster(t, harness.Settings{
		PostgresURL: postgres.NewDatabase(t), TickSchedule: "@every 5s",
		Raft: map[string]string{"snapshot_bytes": "256KiB", "trailing_bytes": "256KiB"},
	})
	harness.WaitPlaced(t, c.Nodes, 2)
	c.AwaitHealthy()
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Stretched(t))
	for percent := range 100 {
		if load.Reach(load.Percent(percent)); percent == 20 {
			harness.Command(t, "split", "--url", c.Nodes[0].Base).Want(t, 0, "3 shards")
		}
		for _, n := range c.Nodes {
			// Nodes that the machine does not let run for seconds are rightly taken for dead.
			if list, err := harness.FindingsOf(n); (err != nil || len(list) > 0) && load.Stalled() < 2*time.Second {
				t.Fatalf("%s shows %#v (%v)", n.ID, list, err)
			}
		}
	}
	load.Finish()
}

func TestFindingsOfDeadNodes(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	harness.WaitPlaced(t, c.Nodes, 2)
	killed := time.Now().Unix()
	c.Kill(c.Nodes[2])
	if f := c.AwaitFinding(finding.NodeDown, "n3"); f.Since < killed-1 || f.Since > time.Now().Unix() {
		t.Errorf("it was killed at %d, and is down since %d", killed, f.Since)
	}
	var first []finding.Finding
	c.AwaitFindings(harness.FindingWithin, "the same single finding on both nodes", func(list []finding.Finding) bool {
		same := reflect.DeepEqual(first, list)
		first = list
		return same && len(list) == 1
	})
	for _, n := range c.Running() {
		if err := harness.WantReply(http.MethodGet, n.Base+"/metrics", "", http.StatusOK, `headcount_finding{code="node-down",node_id="n3",severity="critical"} 1`); err != nil {
			t.Error(err)
		}
	}

	c.Kill(c.Nodes[1])
	c.AwaitFinding(finding.NoMajority, "")
	if f := c.AwaitFinding(finding.ShardDown, ""); !slices.Equal(f.Shards, []int{0, 1}) || !strings.Contains(f.Advice, "n2, n3") {
		t.Errorf("%#v", f)
	}

	t.Log("a node that starts alone never says that all is well")
	c.Kill(c.Nodes[0])
	c.Start(c.Nodes[0])
	c.AwaitFindings(harness.FindingWithin, "an answer", func(list []finding.Finding) bool {
		if len(list) == 0 {
			t.Fatal("it shows no finding")
		}
		return true
	})
	c.Start(c.Nodes[1])
	c.Start(c.Nodes[2])
	c.AwaitHealthy()
}

// The limit is reached while a node is down, which must not keep the finding from being recorded.
func TestRefusedSegmentsOutlastLeadersAndRestarts(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Cluster: map[string]string{"segments_max": "2"}})
	harness.WaitPlaced(t, c.Nodes, 2)
	first := c.Nodes[0]
	c.Kill(c.Nodes[2])
	harness.Command(t, "put", "u1", "first", "--url", first.Base).Want(t, 0, "created")
	harness.Command(t, "put", "u1", "second", "--url", first.Base).Want(t, 0, "created")
	harness.Command(t, "put", "u1", "third", "--url", first.Base).Want(t, 1, "422")
	c.AwaitFinding(finding.SegmentsFull, "")
	awaitRecorded(c, first, finding.SegmentsFull)
	found := c.AwaitFinding(finding.SegmentsFull, "")

	c.Kill(c.Running()...)
	c.Start(first)
	if f := c.AwaitFinding(finding.SegmentsFull, ""); f.Since != found.Since {
		t.Errorf("on a node that starts alone, it is since %d, not %d", f.Since, found.Since)
	}
	c.Kill(first)
	c.Start(c.Nodes[1])
	c.Start(c.Nodes[2])
	c.WaitReady(c.Running()...)
	c.AwaitFinding(finding.NodeDown, first.ID)
	if f := c.AwaitFinding(finding.SegmentsFull, ""); f.Since != found.Since {
		t.Errorf("under another leader, it is since %d, not %d", f.Since, found.Since)
	}
	c.Start(first)
	c.WaitReady(first)

	harness.Command(t, "set", "cluster.segments_max", "3", "--url", first.Base).Want(t, 0, "set")
	c.AwaitNoFinding(finding.SegmentsFull)
	harness.Command(t, "put", "u1", "third", "--url", first.Base).Want(t, 0, "created")
	if f := c.AwaitFinding(finding.SegmentsFull, ""); f.Since <= found.Since {
		t.Errorf("the second time is since %d, and the first was since %d", f.Since, found.Since)
	}

	t.Log("a dismissal does not hide the writes that are refused after it")
	harness.Command(t, "dismiss", "segments-full", "--url", first.Base).Want(t, 0, "dismissed")
	c.AwaitNoFinding(finding.SegmentsFull)
	harness.Eventually(t, harness.FindingWithin, "the finding coming back", func() error { // a leader that hands over forgets a refusal
		harness.Command(t, "put", "u1", "fourth", "--url", first.Base).Want(t, 1, "422")
		if got := harness.Command(t, "status", "--check", "--url", first.Base); !strings.Contains(got.Stdout, "CRITICAL segments-full") {
			return errors.New(got.Stdout)
		}
		return nil
	})
	c.AwaitFinding(finding.SegmentsFull, "")
}

// awaitRecorded waits until a node's copy of the cluster's document has a finding.
func awaitRecorded(c *harness.Cluster, n *harness.Node, code finding.Code) {
	c.T.Helper()
	harness.Eventually(c.T, harness.FindingWithin, n.ID+" storing "+string(code), func() error {
		if len(testenv.FilesWith(c.T, n.Data, `"`+string(code)+`"`)) < 2 { // the log, and the stored document
			return errors.New("its files do not have it")
		}
		return nil
	})
}

// All nodes come back with clocks that are a day ahead. Nothing is purged until the time is certain.
func TestFindingsWhileTheTimeIsInDoubt(t *testing.T) {
	program := harness.BuildWithClock(t)
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 3, harness.Settings{Shards: 1, Cluster: map[string]string{"purge_within": "10s"}})
	for _, n := range c.Nodes {
		c.GiveClock(n, program)
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	joinForDefault(t, c.Nodes[0], "u1", "sports")
	c.Kill(c.Nodes...)
	for _, n := range c.Nodes {
		harness.SetClock(t, n, 24*time.Hour)
	}
	c.StartAll()
	c.AwaitFinding(finding.TimeInDoubt, "")
	c.AwaitFinding(finding.PurgeOverdue, "n2")
	for _, n := range c.Nodes {
		harness.SetClock(t, n, 0)
	}
	c.AwaitHealthy()
}
