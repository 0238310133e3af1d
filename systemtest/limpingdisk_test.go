package systemtest

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/internal/testenv/limp"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// slowLeadersDisk delays the syncs of the sick node. It must hand over, say why, and still pass writes on.
func (l *limpTrial) slowLeadersDisk(delay time.Duration) (repair func()) {
	l.T.Helper()
	repair = l.SlowSyncs(l.sick, delay)
	l.awaitHandover()
	finish := workload.StartProbe(l.T, workload.WritesTo(l.sick))
	l.wantQuickWrites()
	wantNoneFailed(l.T, "writes through the sick node", finish())
	l.awaitOneProblem("syncs take")
	l.awaitOnlySickUnready()
	return repair
}

func TestLimpingDiskLosesLeadershipUntilItHasBeenWell(t *testing.T) {
	harness.NeedSlowSyncs(t)
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 3, PostgresURL: postgres.NewDatabase(t)})
	l := beginLimpTrial(c, leaderOfCluster)
	repair := l.slowLeadersDisk(slowSync)

	repaired := time.Now()
	repair()
	c.WaitReady(l.sick)
	t.Logf("%s is ready %.1f s after the repair", l.sick.ID, time.Since(repaired).Seconds())
	c.AwaitFinding(finding.NodeUnfit, l.sick.ID)
	c.WaitLed(3)
	away := time.Since(repaired)
	t.Logf("%s leads %.1f s after the repair", l.sick.ID, away.Seconds())
	if away < 25*time.Second {
		t.Errorf("%s leads again after %v, want it to be well for 30 s first", l.sick.ID, away)
	}
	c.AwaitNoFinding(finding.NodeUnfit)
	l.finish()
}

// Syncs that outlast the election timeout are too slow for an orderly transfer.
func TestLimpingDiskOfThreeSeconds(t *testing.T) {
	harness.NeedSlowSyncs(t)
	harness.ParallelLight(t)
	l := beginLimpTrial(harness.StartCluster(t, harness.Settings{Shards: 3}), leaderOfCluster)
	repair := l.slowLeadersDisk(3 * time.Second)

	// By the end of this, a preferred leader would be back, and the findings that follow are due.
	l.wantNoElection(func() {
		wantNoneFailed(t, "later writes", workload.Probe(t, limpNoticed, workload.WritesTo(l.well...)))
	})
	l.awaitOneProblem("syncs take")
	harness.Eventually(t, limpPatience, "the slow node being safe to stop", func() error {
		return harness.WantReply(http.MethodGet, l.sick.Base+"/readyz/full", "", http.StatusOK, "")
	})
	repair()
	l.finish()
}

func TestLimpingDiskThatHangs(t *testing.T) {
	harness.NeedSlowSyncs(t)
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 3, Raft: map[string]string{"disk_stall_max": "30s"}})
	l := beginLimpTrial(c, leaderOfCluster)
	repair := l.slowLeadersDisk(limp.Hung)

	harness.Eventually(t, limpPatience, l.sick.ID+" giving up", func() error {
		if !strings.Contains(harness.ReadText(t, l.sick.Log), "(raft.disk_stall_max)") {
			return errors.New("it has not logged that its disk stalls")
		}
		return nil
	})
	repair() // a process is not gone while a sync of it is held
	select {
	case <-l.sick.Process.Done:
	case <-time.After(limpPatience):
		t.Fatalf("%s has not ended", l.sick.ID)
	}
	c.Start(l.sick)
	l.finish()
}

// A slow follower disturbs nobody. It keeps its vote, on which the cluster depends once the leader is gone.
func TestLimpingDiskOfAFollower(t *testing.T) {
	harness.NeedSlowSyncs(t)
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	l := beginLimpTrial(c, leaderOfNothing)
	var repair func()
	l.wantNoElection(func() {
		repair = c.SlowSyncs(l.sick, slowSync)
		l.wantQuickWrites()
		l.awaitOneProblem("syncs take")
		l.awaitOnlySickUnready()
		l.wantQuickWrites()
	})

	leader := c.LeaderOf(0)
	c.Kill(leader)
	killed := time.Now()
	for _, n := range c.Running() {
		addUsers(t, n, workload.Unmodelled+"probe", 1)
	}
	t.Logf("both nodes have taken a write %.1f s after the kill", time.Since(killed).Seconds())
	c.WaitReady(c.Running()...) // the slow one too, since the other is no majority
	wantNoneFailed(t, "writes that need the slow disk", workload.Probe(t, sampleFor, workload.WritesTo(c.Running()...)))
	repair()
	c.Start(leader)
	l.finish()
}

func TestLimpingDisksOnAllNodesMoveNothing(t *testing.T) {
	harness.NeedSlowSyncs(t)
	harness.ParallelLight(t)
	const delay = 300 * time.Millisecond
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	l := beginLimpTrial(c, leaderOfFirstShard)
	var repairs []func()
	l.wantNoElection(func() {
		for _, n := range c.Nodes {
			repairs = append(repairs, c.SlowSyncs(n, delay))
		}
		sample := workload.Probe(t, limpNoticed, workload.WritesTo(c.Nodes...))
		wantNoneFailed(t, "writes to slow disks", sample)
		if sample.Percentile(1) < delay {
			t.Errorf("writes took %v, which is less than a sync", sample.Percentile(1))
		}
	})
	l.wantNobodyUnfit()
	for _, repair := range repairs {
		repair()
	}
	l.finish()
}

// The split begins before the leader knows that it is slow, and must end while it still is.
func TestLimpingDiskDuringASplit(t *testing.T) {
	harness.NeedSlowSyncs(t)
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1, PostgresURL: postgres.NewDatabase(t)})
	l := beginLimpTrial(c, leaderOfFirstShard)
	repair := c.SlowSyncs(l.sick, slowSync)
	began := time.Now()
	harness.Eventually(t, limpPatience, "a split being accepted", func() error {
		return harness.WantReply(http.MethodPost, l.well[0].Base+"/cluster/split", `{"shards":2}`, http.StatusOK, "")
	})
	l.awaitHandover()
	harness.WaitConverging(t, "the split ending", func() error {
		view, err := harness.GetCluster(t.Context(), l.well[0].Base)
		if err != nil {
			return err
		}
		if len(view.Shards) != 2 || slices.ContainsFunc(view.Shards, func(s harness.ShardView) bool { return s.New }) {
			return fmt.Errorf("the shards are %+v", view.Shards)
		}
		return l.ledByOthers()
	})
	t.Logf("the split has ended after %.1f s", time.Since(began).Seconds())
	l.wantQuickWrites()
	repair()
	harness.WaitPlaced(t, c.Nodes, 2)
	l.finish()
}
