package systemtest

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

const (
	// slowSync is the delay of a disk that is slow, but makes no write fail.
	slowSync = 500 * time.Millisecond
	// quickRequest is how much longer than usual a request may take. Waiting for a limping node adds more.
	quickRequest = 200 * time.Millisecond
	// limpNoticed is more than twice what a slow node takes to find itself unfit.
	limpNoticed = 12 * time.Second
	// limpPatience bounds the waits for what usually takes seconds.
	limpPatience = time.Minute
	sampleFor    = 3 * time.Second
)

// limpTrial is a cluster under a light load, of which one node is to limp.
type limpTrial struct {
	*harness.Cluster
	load *workload.Load
	sick *harness.Node
	well []*harness.Node

	usual workload.Sample // of writes before the fault
}

// beginLimpTrial starts the load, and then has the sick node picked from a cluster with its preferred leaders.
func beginLimpTrial(c *harness.Cluster, pick func(harness.ClusterView) (id string)) *limpTrial {
	c.T.Helper()
	c.WaitLed(c.Settings.Shards)
	options := workload.Light(c.T)
	options.Writes, options.PerSecond, options.Steady = 200, 200, true
	load := workload.Start(c.T, harness.Bases(c.Nodes), options)
	usual := workload.Probe(c.T, sampleFor, workload.WritesTo(c.Nodes...))
	c.T.Logf("writes before the fault: %v", usual)
	sick := c.ByID(pick(c.WaitLed(c.Settings.Shards)))
	return &limpTrial{Cluster: c, load: load, sick: sick, well: harness.AllBut(c.Nodes, sick), usual: usual}
}

// leaderOfCluster also leads a shard, if there are as many shards as nodes.
func leaderOfCluster(view harness.ClusterView) string { return view.Cluster.Leader }

func leaderOfFirstShard(view harness.ClusterView) string { return view.Shards[0].Leader }

// leaderOfNothing is for a cluster with one shard.
func leaderOfNothing(view harness.ClusterView) string {
	followers := view.Shards[0].Voters[1:]
	if followers[0] == view.Cluster.Leader {
		return followers[1]
	}
	return followers[0]
}

// leadership is who leads a group. The term of the cluster group is not shown, and stays 0.
type leadership struct {
	node string
	term uint64
}

// leadershipsSeenBy returns them by the names of their groups.
func (l *limpTrial) leadershipsSeenBy(n *harness.Node) (map[string]leadership, error) {
	view, err := harness.GetCluster(l.T.Context(), n.Base)
	groups := map[string]leadership{"the cluster group": {node: view.Cluster.Leader}}
	for _, s := range view.Shards {
		groups[fmt.Sprint("shard ", s.Shard)] = leadership{s.Leader, s.Term}
	}
	return groups, err
}

// wantNoElection wants the same leaders and terms after something as before it.
func (l *limpTrial) wantNoElection(during func()) {
	l.T.Helper()
	before, err := l.leadershipsSeenBy(l.well[0])
	if err != nil {
		l.T.Fatal(err)
	}
	during()
	after, err := l.leadershipsSeenBy(l.well[0])
	if err != nil {
		l.T.Fatal(err)
	}
	if !maps.Equal(before, after) {
		l.T.Errorf("the leaders and terms were %v, and are %v", before, after)
	}
}

// ledByOthers returns nil if the healthy nodes know a leader of every group, and that is never the sick node.
func (l *limpTrial) ledByOthers() error {
	return harness.OnEach(l.well, func(n *harness.Node) error {
		groups, err := l.leadershipsSeenBy(n)
		if err != nil {
			return err
		}
		for group, leader := range groups {
			if leader.node == "" || leader.node == l.sick.ID {
				return fmt.Errorf("%q leads %s", leader.node, group)
			}
		}
		return nil
	})
}

// awaitHandover waits until the sick node, whose fault has just begun, has found itself unfit and leads nothing.
func (l *limpTrial) awaitHandover() {
	l.T.Helper()
	began := time.Now()
	finish := workload.StartProbe(l.T, workload.WritesTo(l.well...))
	harness.Eventually(l.T, limpPatience, l.sick.ID+" handing over", func() error {
		if !l.hasBeenUnfit(l.sick) {
			return fmt.Errorf("%s has not logged that it is unfit", l.sick.ID)
		}
		return l.ledByOthers()
	})
	took := time.Since(began)
	l.T.Logf("%s leads nothing after %.1f s; writes until then: %v", l.sick.ID, took.Seconds(), finish())
}

func (l *limpTrial) hasBeenUnfit(n *harness.Node) bool {
	return strings.Contains(harness.ReadText(l.T, n.Log), "this node is unfit to lead")
}

// wantNobodyUnfit wants no node to have found itself unfit so far, and all to be ready.
func (l *limpTrial) wantNobodyUnfit() {
	l.T.Helper()
	for _, n := range l.Nodes {
		if l.hasBeenUnfit(n) {
			l.T.Errorf("%s has found itself unfit, although the others had the same fault", n.ID)
		}
	}
	l.WaitReady(l.Nodes...)
}

// wantQuickWrites wants the healthy nodes to take writes as usual, and to keep the leaderships.
func (l *limpTrial) wantQuickWrites() {
	l.T.Helper()
	wantQuick(l.T, "writes through the healthy nodes", workload.WritesTo(l.well...), l.usual)
	if err := l.ledByOthers(); err != nil {
		l.T.Errorf("%s is still sick, but: %v", l.sick.ID, err)
	}
}

// wantQuick wants no request to fail, and nine of ten to be quick. It takes further samples while they are slow: a
// busy machine spoils some, but a fault that lasts spoils all.
func wantQuick(t testing.TB, what string, requests workload.Requests, usual workload.Sample) {
	t.Helper()
	harness.Eventually(t, limpPatience/2, what+" being quick", func() error {
		sample := workload.Probe(t, sampleFor, requests)
		wantNoneFailed(t, what, sample)
		if sample.Percentile(90) > usual.Percentile(90)+quickRequest {
			return fmt.Errorf("%v", sample)
		}
		return nil
	})
}

func wantNoneFailed(t testing.TB, what string, sample workload.Sample) {
	t.Helper()
	t.Logf("%s: %v", what, sample)
	if sample.Failed > 0 {
		t.Errorf("%s have failed, first %v", what, sample.FirstFailure)
	}
}

// awaitOneProblem waits until every node shows that the sick one is unfit, in these words, and besides only what
// follows from that.
func (l *limpTrial) awaitOneProblem(words string) {
	l.T.Helper()
	var problems []finding.Finding
	l.AwaitFindings(harness.FindingWithin, fmt.Sprintf("%q of %s being the one problem", words, l.sick.ID), func(list []finding.Finding) bool {
		problems = slices.DeleteFunc(slices.Clone(list), func(f finding.Finding) bool {
			return f.Severity == finding.Info || f.Cause == finding.NodeUnfit
		})
		if len(problems) != 1 {
			return false
		}
		return problems[0].Code == finding.NodeUnfit && problems[0].Node == l.sick.ID && strings.Contains(problems[0].Message, words)
	})
	l.T.Logf("%s: the finding: %s", time.Now().Format(harness.TimeOfDay), problems[0].Message)
}

// awaitOnlySickUnready waits until a load balancer would avoid the sick node, and a rolling restart would stop no other.
func (l *limpTrial) awaitOnlySickUnready() {
	l.T.Helper()
	for _, url := range []string{l.sick.Base + "/readyz", l.well[0].Base + "/readyz/full"} {
		harness.Eventually(l.T, limpPatience, url+" failing", func() error {
			return harness.WantReply(http.MethodGet, url, "", http.StatusServiceUnavailable, "")
		})
	}
	l.WaitReady(l.well...)
	l.T.Logf("%s: only %s is not ready", time.Now().Format(harness.TimeOfDay), l.sick.ID)
}

// finish waits until all nodes are ready, and compares them with the acknowledged writes.
func (l *limpTrial) finish() {
	l.T.Helper()
	l.WaitReady(l.Nodes...)
	workload.Verify(l.T, l.Nodes, l.load.Finish().Model, 60, l.Settings.PostgresURL)
}
