package systemtest

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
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

func TestUpgrade(t *testing.T) { forEachRelease(t, []string{lastRelease}, upgradeUnderLoad) }

func TestUpgradeFromOlderReleases(t *testing.T) {
	forEachRelease(t, allReleases[:len(allReleases)-1], upgradeUnderLoad)
}

// upgradeUnderLoad upgrades a cluster of a release node by node, and one node goes back. Then the cluster gets a
// placement if it has none, a split and a fourth node. Nothing is lost, in memory or in PostgreSQL.
func upgradeUnderLoad(t *testing.T, release, old string) {
	database, list := postgres.NewDatabase(t), newFollowedList(t, release)
	c := startReleased(t, old, harness.Settings{PostgresURL: database, More: list.sections()})
	list.begin(c.Nodes[0])
	load := workload.Start(t, harness.Bases(c.Nodes), workload.Stretched(t))
	replace := func(n *harness.Node, program string) {
		t.Helper()
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		n.Program = program
		c.Start(n)
		c.WaitReady(n)
		list.change(n)
	}
	wantVersion := func(want int) {
		t.Helper()
		harness.Eventually(t, 5*time.Second, "the version of the cluster", func() error {
			view, err := harness.GetCluster(t.Context(), c.Nodes[0].Base)
			if err == nil && view.Cluster.Version != want {
				err = fmt.Errorf("%d, want %d", view.Cluster.Version, want)
			}
			return err
		})
	}
	// An upgraded node answers audiences and lookups from replicas that older leaders and snapshots have filled.
	wantAudience := func(nodes ...*harness.Node) {
		t.Helper()
		load.Pause()
		defer load.Resume()
		m := load.Model()
		largest := m.Counts(time.Now())
		one, other := largest[0].Title, largest[1].Title
		a := plainAudience{fmt.Sprintf("%q AND NOT %q", one, other), []string{one, other}, func(in ...bool) bool { return in[0] && !in[1] }}
		for _, n := range nodes {
			harness.Eventually(t, 10*time.Second, "an audience and a lookup", func() error { // a leader may be missing
				return errors.Join(compareAudience(t.Context(), n, m, a, 0), compareLookup(t.Context(), n, m, workload.SampleUsers(m, 100), 60))
			})
		}
	}
	// An older node could store no permanent membership, saved audience or watch.
	writeNewKinds := func(status int, words string) {
		t.Helper()
		for _, r := range [][3]string{
			{http.MethodPost, "/users", `{"ID":"for-good","segment":"permanent","expiresIn":"never"}`},
			{http.MethodPut, "/audiences/kept", `{"q":"permanent"}`},
			{http.MethodPut, "/segments/permanent/watch", ""},
		} {
			harness.Eventually(t, 30*time.Second, r[0]+" "+r[1], func() error { // a leader may be missing
				return harness.WantReply(r[0], c.Nodes[0].Base+r[1], r[2], status, words)
			})
		}
	}
	load.Reach(load.Percent(20))
	replace(c.Nodes[0], harness.Program)
	load.Reach(load.Percent(35))
	wantAudience(c.Nodes[0])
	list.verify(c.Nodes[0])
	if list == nil {
		writeNewKinds(http.StatusServiceUnavailable, "upgrade")
	}
	switch release {
	case firstRelease:
		wantVersion(1)
		harness.Command(t, "split", "--url", c.Nodes[0].Base).Want(t, 1, "set cluster.replicas first")
	case secondRelease:
		wantVersion(4)
		harness.Command(t, "set", "cluster.replace_after", "11m", "--url", c.Nodes[0].Base).Want(t, 0, "set")
		harness.WaitSaying(t, string(finding.OlderNode), "status", "--url", c.Nodes[0].Base) // their files have another value
	}
	replace(c.Nodes[0], old)
	load.Reach(load.Percent(50))
	for _, n := range c.Nodes {
		replace(n, harness.Program)
	}
	wantVersion(20)
	c.AwaitNoFinding(finding.OlderNode)
	stranger := harness.NewCluster(t, 1, harness.Settings{PostgresURL: database}) // the upgraded cluster owns its database
	stranger.StartAll()
	stranger.AwaitFinding(finding.PostgresTaken, "")
	stranger.Kill(stranger.Nodes...)
	c.Settings.Cluster = map[string]string{"replicas": "3"}
	c.Settings.More = cmp.Or(c.Settings.More, follow.Allowed)
	replace(c.Nodes[1], harness.Program)
	harness.WaitSaying(t, "cluster.split_at", "set", "--url", c.Nodes[0].Base)
	if release == secondRelease { // it has kept its default
		c.AwaitFinding(finding.SplitsEarly, "")
		harness.Command(t, "set", "cluster.split_at", "auto", "--url", c.Nodes[0].Base).Want(t, 0, "set")
		c.AwaitNoFinding(finding.SplitsEarly)
	}
	harness.WaitSaying(t, " auto\n", "set", "--url", c.Nodes[0].Base)
	harness.Command(t, "split", "--url", c.Nodes[0].Base).Want(t, 0, "3 shards")
	c.Start(c.AddNode(), "--join", c.Nodes[0].Peer)
	harness.WaitPlaced(t, c.Nodes, 3)
	wantAudience(c.Nodes...)
	result := load.Finish()
	result.MustNotWait(t, 10*time.Second)
	workload.Verify(t, c.Nodes, result.Model, 60, database)

	c.Kill(c.Nodes...)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	workload.Verify(t, c.Nodes, result.Model, 60, database)
	if list != nil { // it has had the new kinds all along
		list.verify(c.Nodes[0])
		return
	}

	harness.WaitSaying(t, "404 Not Found", "saved", "count", "kept", "--url", c.Nodes[0].Base)
	writeNewKinds(http.StatusOK, "") // the reply to a repetition, so a lost reply does not matter
	for _, n := range c.Nodes {
		harness.WaitSaying(t, "never\n", "get", "for-good", "permanent", "--url", n.Base)
		harness.WaitSaying(t, "kept\n", "saved", "of", "for-good", "--url", n.Base)
	}
	workload.VerifySettled(t, c.Nodes, true)
	cursor := awaitChanges(t, c.Nodes[0], "now")
	harness.Command(t, "rm", "for-good", "permanent", "--url", c.Nodes[0].Base).Want(t, 0, "")
	awaitChanges(t, c.Nodes[0], cursor, "for-good left removed")
}

// A program written against the first release's Go client compiles with today's, and works: here,
// that release's own commands.
func TestReleasedClientProgram(t *testing.T) {
	source := harness.SourceOf(t, firstRelease)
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
