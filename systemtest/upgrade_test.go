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

// A cluster of a release is upgraded node by node under load, and one node goes back. Then it gets a
// placement if it has none, a split and a fourth node. Nothing is lost, in memory or in PostgreSQL.
func TestUpgrade(t *testing.T) {
	forEachRelease(t, allReleases, func(t *testing.T, release, old string) {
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
		load.Reach(load.Share(20))
		replace(c.Nodes[0], harness.Program)
		load.Reach(load.Share(35))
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
		load.Reach(load.Share(50))
		for _, n := range c.Nodes {
			replace(n, harness.Program)
		}
		wantVersion(20)
		c.AwaitNoFinding(finding.OlderNode)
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
	})
}

// All nodes of a release are killed, and today's program opens their directories.
func TestUpgradeOfDirectories(t *testing.T) {
	forEachRelease(t, allReleases, func(t *testing.T, release, old string) {
		c, data := fillReleased(t, release, old)
		c.Kill(c.Nodes...)
		for _, n := range c.Nodes {
			n.Program = harness.Program
		}
		data.startAndVerify(t, c)

		// The first trim needs no command about purges.
		const id = "upgraded@example.com"
		harness.Command(t, "put", id, "vip", "--url", c.Nodes[0].Base).Want(t, 0, "created")
		harness.Command(t, "set", "postgres.window_max", "1s", "--url", c.Nodes[0].Base).Want(t, 0, "set")
		waitOutOfBackups(t, id, c.Nodes[0])
	})
}

// A backup that a release has written is restored into a new cluster of today's program.
func TestUpgradeFromABackup(t *testing.T) {
	forEachRelease(t, []string{secondRelease, fourthRelease, fifthRelease}, func(t *testing.T, release, old string) {
		released, data := fillReleased(t, release, old)
		file := filepath.Join(t.TempDir(), "backup")
		harness.RunReleased(t, old, "backup", "--url", released.Nodes[0].Base, "--to", file)
		released.Kill(released.Nodes...)

		harness.Command(t, "backup", "verify", file).Want(t, 0, "intact")
		c := harness.NewCluster(t, 3, harness.Settings{PostgresURL: data.database, More: data.list.sections()})
		if release == fourthRelease { // both ways read a backup alike, so one release stands for all
			restoreShares(t, c, file, c.Nodes...)
		} else {
			c.Offline(c.Nodes[0], "restore", file).Want(t, 0, "done")
		}
		if data.list != nil {
			data.list.held = c
		}
		data.restored = true
		data.startAndVerify(t, c)
	})
}

// releasedData is what a cluster of a release holds.
type releasedData struct {
	release, database string
	memberships       workload.Model
	list              *followedList
	restored          bool                // from a backup
	replacement       *stalledReplacement // nil before the fifth release
	at                int64               // Unix seconds
	pastAndFuture     string              // its history and forecasts at that instant
}

// fillReleased returns a running cluster of a release that has snapshots, log entries after them, a history,
// and rows that PostgreSQL still lacks. That of a later release than the first also has a split, a suppressed user and a
// changed setting. That of the fifth has order values, and a replacement that PostgreSQL has in part.
func fillReleased(t *testing.T, release, program string) (*harness.Cluster, releasedData) {
	t.Helper()
	d := releasedData{release: release, database: postgres.NewDatabase(t), list: newFollowedList(t, release)}
	c := startReleased(t, program, harness.Settings{PostgresURL: d.database, TickSchedule: "@every 1s", More: d.list.sections()})
	first := c.Nodes[0]
	d.list.begin(first)
	if release == fifthRelease {
		removeInOrder(t, first, "in-snapshot")
	}
	d.memberships = workload.Start(t, harness.Bases(c.Nodes), workload.Options{Writers: 8, Writes: 3000, PerSecond: 2000, BucketSeconds: 60, Seed: 1}).Finish().Model
	workload.WriteMany(t, first, "many", 10_000, d.memberships) // several times snapshot_bytes in each shard
	harness.Eventually(t, time.Minute, "a snapshot of a shard", func() error {
		if harness.LastFile(first.Data, "groups", "shard-*", "snapshots", "*") == "" {
			return os.ErrNotExist
		}
		return nil
	})
	if release != firstRelease {
		harness.RunReleased(t, program, "split", "--url", first.Base)
		harness.WaitPlaced(t, c.Nodes, 3)
		harness.RunReleased(t, program, "rm", "gone", "--suppress", "1d", "--url", first.Base)
		harness.RunReleased(t, program, "set", "cluster.history_points", "777", "--url", first.Base)
	}
	workload.VerifySettled(t, c.Nodes, true)
	if release == fifthRelease {
		d.replacement = stallReplacement(&site{Cluster: c, t: t, database: d.database}, program)
		removeInOrder(t, first, "in-log")
	}
	postgres.Execute(t, d.database, `create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
		create trigger refuse before insert or update on headcount_cursor execute function refuse()`)
	workload.WriteMany(t, first, "waits", 100, d.memberships)
	d.list.change(first)
	d.at = time.Now().Unix() - 2
	d.pastAndFuture = pastAndFuture(t, first, d.at)
	return c, d
}

// startAndVerify starts a cluster, which must have all of d, take writes, and complete the copy in PostgreSQL.
func (d releasedData) startAndVerify(t *testing.T, c *harness.Cluster) {
	t.Helper()
	postgres.Execute(t, d.database, `drop trigger refuse on headcount_cursor`)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	n := c.Nodes[len(c.Nodes)-1]
	if got := pastAndFuture(t, n, d.at); got != d.pastAndFuture {
		t.Errorf("history and forecasts are now:\n%s\nthey were:\n%s", got, d.pastAndFuture)
	}
	if d.release != firstRelease {
		harness.Command(t, "put", "gone", "vip", "--url", n.Base).Want(t, 0, "suppressed")
		harness.Command(t, "set", "--url", n.Base).Want(t, 0, " 777\n")
	}
	if d.release == fifthRelease {
		wantOrderRemembered(t, n, "in-snapshot")
		wantOrderRemembered(t, n, "in-log")
		if d.restored { // the backup lacks nothing, but lists warn until an operator says so
			c.AwaitFinding(finding.ResyncNeeded, "")
			harness.WaitSaying(t, "dismissed", "dismiss", string(finding.ResyncNeeded), "--url", n.Base)
		}
		d.replacement.finish(n)
	}
	workload.WriteMany(t, n, "new", 100, d.memberships)
	d.list.change(n)
	workload.Verify(t, c.Nodes, d.memberships, 60, d.database)
	d.list.verify(n)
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
