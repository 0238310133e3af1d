package systemtest

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/follow"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// startReleased starts three nodes of a released program, which take snapshots often.
func startReleased(t *testing.T, program string, s harness.Settings) *harness.Cluster {
	t.Helper()
	s.Raft = map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}
	c := harness.NewCluster(t, 3, s)
	for _, n := range c.Nodes {
		n.Program = program
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	return c
}

// replaceProgram restarts a node with another program, as the manual says. No write through the other nodes may fail meanwhile.
func replaceProgram(t *testing.T, c *harness.Cluster, n *harness.Node, program string) {
	t.Helper()
	finish := workload.StartProbe(t, workload.WritesTo(harness.AllBut(c.Nodes, n)...))
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	n.Program = program
	c.Start(n)
	harness.Command(t, "healthcheck", "--wait", "1m", n.Base+"/readyz/full").Want(t, 0, "ok")
	wantNoneFailed(t, "writes during the restart of "+n.ID, finish())
}

// A cluster of the last release is upgraded under load, with a webhook that misses no write of the restarts.
func TestUpgrade(t *testing.T) {
	old := lastRelease.program(t)
	database, receiver := postgres.NewDatabase(t), follow.StartReceiver(t, "127.0.0.1", 1, workload.ProbedTitle)
	c := startReleased(t, old, harness.Settings{PostgresURL: database, More: follow.Allowed + receiver.Section})
	follow.Watch(t, c.Nodes[0], workload.ProbedTitle)
	upgradeUnderLoad(t, c, old, workload.Model{})
	harness.Eventually(t, time.Minute, "the webhook", func() error { return receiver.Compare(t.Context(), c.Nodes[0], workload.ProbedTitle) })
}

// The same for a cluster that 0.1.0 has created, and which the last release has left without a placement. The clocks are
// today's, so the cluster also comes back from a long outage.
func TestUpgradeOfAClusterWithoutPlacement(t *testing.T) {
	old := lastRelease.program(t)
	f := unpackFixture(t, "0.1.0", stoppedState)
	for _, n := range f.Nodes {
		n.Program = old
	}
	f.StartAll()
	f.WaitReady(f.Nodes...)
	awaitVersion(t, f.Nodes[0], 20)
	harness.CommandOf(t, old, "split", "--url", f.Nodes[0].Base).Want(t, 1, "set cluster.replicas first")
	upgradeUnderLoad(t, f.Cluster, old, f.model())
}

func awaitVersion(t *testing.T, n *harness.Node, want int) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, "the version of the cluster", func() error {
		view, err := harness.GetCluster(t.Context(), n.Base)
		if err == nil && view.Cluster.Version != want {
			err = fmt.Errorf("%d, want %d", view.Cluster.Version, want)
		}
		return err
	})
}

// upgradeUnderLoad upgrades a cluster of two shards node by node, and one node goes back before the last is upgraded. Then the
// cluster gets a split and a fourth node. Nothing is lost, in memory or in PostgreSQL. before is what the cluster holds already.
func upgradeUnderLoad(t *testing.T, c *harness.Cluster, old string, before workload.Model) {
	database := c.Settings.PostgresURL
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Stretched(t))
	withBefore := func(m workload.Model) workload.Model {
		maps.Copy(m, before)
		return m
	}
	// Each node answers from replicas that leaders and snapshots of both programs have filled.
	wantAudience := func() {
		t.Helper()
		load.Pause()
		defer load.Resume()
		m := withBefore(load.Model())
		largest := m.Counts(time.Now())
		one, other := largest[0].Title, largest[1].Title
		a := plainAudience{fmt.Sprintf("%q AND NOT %q", one, other), []string{one, other}, func(in ...bool) bool { return in[0] && !in[1] }}
		for _, n := range c.Nodes {
			harness.Eventually(t, 10*time.Second, "an audience and a lookup", func() error { // a leader may be missing
				return errors.Join(compareAudience(t.Context(), n, m, a, 0), compareLookup(t.Context(), n, m, workload.SampleUsers(m, 100), 60))
			})
		}
	}
	load.Reach(load.Percent(20))
	replaceProgram(t, c, c.Nodes[0], harness.Program)
	load.Reach(load.Percent(35))
	replaceProgram(t, c, c.Nodes[1], harness.Program)
	wantAudience()
	replaceProgram(t, c, c.Nodes[0], old)
	load.Reach(load.Percent(50))
	replaceProgram(t, c, c.Nodes[0], harness.Program)
	replaceProgram(t, c, c.Nodes[2], harness.Program)
	awaitVersion(t, c.Nodes[0], 21)
	c.AwaitNoFinding(finding.ReleasesDiffer)

	stranger := harness.NewCluster(t, 1, harness.Settings{PostgresURL: database}) // the upgraded cluster owns its database
	stranger.StartAll()
	stranger.AwaitFinding(finding.PostgresTaken, "")
	stranger.Kill(stranger.Nodes...)

	harness.WaitPlaced(t, c.Nodes, 2)
	harness.Command(t, "split", "--url", c.Nodes[0].Base).Want(t, 0, "3 shards")
	c.Start(c.AddNode(), "--join", c.Nodes[0].Peer)
	harness.WaitPlaced(t, c.Nodes, 3)
	wantAudience()
	result := load.Finish()
	result.MustNotWait(t, 10*time.Second)
	want := withBefore(result.Model)
	workload.Verify(t, c.Nodes, want, 60, database)

	c.Kill(c.Nodes...)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	workload.Verify(t, c.Nodes, want, 60, database)

	run := func(args ...string) harness.Result {
		return harness.Command(t, append(args, "--url", c.Nodes[0].Base)...)
	}
	run("set", "--json").Want(t, 0, `"write.protected_segments":"[]"`) // only a new cluster gets the default
	run("set", "write.protected_segments", "[optout]").Want(t, 0, "set")
	run("put", "leaves", "optout").Want(t, 0, "created")
	run("rm", "leaves", "--suppress", "none").Want(t, 0, "suppressed permanently")
}

// A program written against the last release's Go client compiles with today's, and works: here,
// that release's own commands.
func TestReleasedClientProgram(t *testing.T) {
	source := harness.SourceOf(t, releaseCommits[lastRelease])
	if err := os.RemoveAll(filepath.Join(source, "client")); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(source, "client"), os.DirFS("../client")); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "program")
	harness.BuildIn(t, source, program)
	harness.ParallelLight(t)

	c := harness.StartCluster(t, harness.Settings{})
	urls := strings.Join(harness.Bases(c.Nodes), ",")
	records := filepath.Join(t.TempDir(), "users.ndjson")
	var lines strings.Builder
	for i := range 300 {
		fmt.Fprintf(&lines, "{\"ID\":\"u%d\",\"segment\":\"sports\",\"expiredSegment\":%d}\n", i, time.Now().Add(time.Hour).Unix())
	}
	if err := os.WriteFile(records, []byte(lines.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		args []string
		want string
	}{
		{[]string{"import", "--url", urls, "--from", "ndjson", records}, "300 created"},
		{[]string{"status", "--url", urls}, "n3"},
	} {
		output, err := exec.Command(program, step.args...).CombinedOutput()
		if err != nil || !strings.Contains(string(output), step.want) {
			t.Errorf("%s: %v, want %q in:\n%s", step.args[0], err, step.want, output)
		}
	}
	// Local counts may be a moment behind.
	harness.Eventually(t, 10*time.Second, "counting 300 users", func() error {
		counts, err := harness.GetCounts(t.Context(), c.Nodes[0].Base)
		if err == nil && (len(counts) != 1 || counts[0].UsersCount != 300) {
			err = fmt.Errorf("%v", counts)
		}
		return err
	})
}
