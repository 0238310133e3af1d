package systemtest

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
)

const protectingOptOut = "write: {protected_segments: [optout]}\n"

func wantSetting(t *testing.T, n *harness.Node, key, value string) {
	t.Helper()
	var status struct{ Settings map[string]string }
	if err := harness.Get(t.Context(), n.Base+"/cluster", &status); err != nil || status.Settings[key] != value {
		t.Errorf("%s is %q, want %q: %v", key, status.Settings[key], value, err)
	}
}

func TestAFileWithWhichANodeWouldNotStartIsNotApplied(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Cluster: map[string]string{"replicas": "3"}, More: protectingOptOut})
	path := c.WriteFile(c.Nodes)
	right := harness.ReadText(t, path)
	harmful := strings.NewReplacer("replicas: 3", "replicas: 1", protectingOptOut, "").Replace(right)
	for _, wrong := range []string{
		strings.Replace(harmful, "name: systemtest", "name: staging", 1),
		strings.ReplaceAll(harmful, "id: n", "id: other"),
		harmful + "postgres: {url: 'postgres://127.0.0.1:port/x'}\n",
		harmful + "security: {tokens_file: missing.yml}\n",
	} {
		harness.WriteText(t, wrong, path)
		for _, n := range c.Nodes {
			c.AwaitFinding(finding.FilesRefused, n.ID)
		}
		wantSetting(t, c.Nodes[0], "cluster.replicas", "3")
		wantSetting(t, c.Nodes[0], "write.protected_segments", `["optout"]`)
		harness.WriteText(t, right, path)
		c.AwaitNoFinding(finding.FilesRefused)
	}
}

func TestFewerReplicasAreAWarningUntilConfirmedOrUndone(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{Cluster: harness.StartCluster(t, harness.Settings{}), t: t}
	for _, answer := range [][]string{{"set", "cluster.replicas", "3"}, {"dismiss", string(finding.ReplicasLowered)}} {
		s.run("set", "cluster.replicas", "2").Want(t, 0, "")
		s.AwaitFinding(finding.ReplicasLowered, "")
		s.run("status", "--check").Want(t, 1, "lowered from 3 to 2")
		s.run(answer...).Want(t, 0, "")
		s.AwaitNoFinding(finding.ReplicasLowered)
	}
	s.run("set", "cluster.replicas", "1").Want(t, 0, "") // the confirmation was for two
	s.AwaitFinding(finding.ReplicasLowered, "")
}

func TestASegmentThatTheFileProtects(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{Cluster: harness.NewCluster(t, 1, harness.Settings{}), t: t}
	n, backup := s.Nodes[0], filepath.Join(t.TempDir(), "backup")
	s.StartAll()
	s.put("optout", "never", "ann")
	s.run("backup", "--to", backup).Want(t, 0, "wrote")
	s.Kill(n)
	n.Data, s.Settings.More = t.TempDir(), protectingOptOut
	s.Offline(n, "restore", backup).Want(t, 0, "")
	s.StartAll()
	s.WaitReady(n)
	if err := harness.WantReply(http.MethodDelete, n.Base+"/segments/optout", "", http.StatusConflict, "protected"); err != nil {
		t.Error(err)
	}
	s.run("set", "write.protected_segments", "[]").Want(t, 0, "")
	s.AwaitFinding(finding.SegmentUnprotected, n.ID)
	s.run("status", "--check").Want(t, 1, "optout")
}

func TestALeftoverJoinFlagDoesNotBlockASpreadRestore(t *testing.T) {
	harness.ParallelLight(t)
	s := &site{Cluster: harness.StartCluster(t, harness.Settings{}), t: t}
	backup := filepath.Join(t.TempDir(), "backup")
	s.put("vip", "30d", "ann")
	s.run("backup", "--to", backup).Want(t, 0, "wrote")
	s.Kill(s.Nodes...)
	for _, n := range s.Nodes {
		n.Data = t.TempDir()
	}
	restoreShares(t, s.Cluster, backup, s.Nodes...)
	harness.WaitLogged(t, s.Nodes[2:], "--join is ignored", func() {
		s.Start(s.Nodes[0])
		s.Start(s.Nodes[1])
		s.Start(s.Nodes[2], "--join", s.Nodes[0].Peer)
	})
	s.WaitReady(s.Nodes...)
	s.await(http.MethodGet, "/segments/vip/count", "", http.StatusOK, `"usersCount":1`)
}
