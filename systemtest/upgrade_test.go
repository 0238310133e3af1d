package systemtest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
)

// startReleased starts three nodes of a released program, which take snapshots often.
func startReleased(t *testing.T, program string, s settings) *cluster {
	t.Helper()
	s.raft = map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}
	c := newCluster(t, 3, s)
	for _, n := range c.nodes {
		n.program = program
	}
	c.startAll()
	c.waitReady(c.nodes...)
	return c
}

// A cluster of a release is upgraded node by node under load, and one node goes back. Then it gets a
// placement if it has none, a split and a fourth node. Nothing is lost, in memory or in PostgreSQL.
func TestUpgrade(t *testing.T) {
	forEachRelease(t, func(t *testing.T, release, old string) {
		database := newDatabase(t)
		c := startReleased(t, old, settings{postgresURL: database})
		load := startLoad(t, bases(c.nodes), usualLoad(t))
		replace := func(n *node, program string) {
			t.Helper()
			if err := n.stop(); err != nil {
				t.Fatal(err)
			}
			n.program = program
			c.start(n)
			c.waitReady(n)
		}
		wantVersion := func(want int) {
			t.Helper()
			eventually(t, 5*time.Second, "the version of the cluster", func() error {
				view, err := getCluster(t.Context(), c.nodes[0].base)
				if err == nil && view.Cluster.Version != want {
					err = fmt.Errorf("%d, want %d", view.Cluster.Version, want)
				}
				return err
			})
		}
		// An upgraded node answers audiences and lookups from replicas that older leaders and snapshots have filled.
		wantAudience := func(nodes ...*node) {
			t.Helper()
			load.calm.Lock()
			defer load.calm.Unlock()
			m := load.model()
			largest := m.counts(time.Now())
			one, other := largest[0].Title, largest[1].Title
			a := plainAudience{fmt.Sprintf("%q AND NOT %q", one, other), []string{one, other}, func(in ...bool) bool { return in[0] && !in[1] }}
			for _, n := range nodes {
				eventually(t, 10*time.Second, "an audience and a lookup", func() error { // a leader may be missing
					return errors.Join(compareAudience(t.Context(), n, m, a, 0), compareLookup(t.Context(), n, m, sampleUsers(m, 100), 60))
				})
			}
		}
		load.reach(load.share(20))
		replace(c.nodes[0], headcountPath)
		load.reach(load.share(35))
		wantAudience(c.nodes[0])
		switch release {
		case firstRelease:
			wantVersion(1)
			runTool(t, "split", "--url", c.nodes[0].base).want(t, 1, "set cluster.replicas first")
		case secondRelease:
			wantVersion(4)
			runTool(t, "set", "cluster.replace_after", "11m", "--url", c.nodes[0].base).want(t, 0, "set")
			waitSaying(t, string(finding.OlderNode), "status", "--url", c.nodes[0].base) // their files have another value
		}
		replace(c.nodes[0], old)
		load.reach(load.share(50))
		for _, n := range c.nodes {
			replace(n, headcountPath)
		}
		wantVersion(9)
		c.awaitNoFinding(finding.OlderNode)
		c.settings.cluster = map[string]string{"replicas": "3"}
		replace(c.nodes[1], headcountPath)
		waitSaying(t, "cluster.split_at", "set", "--url", c.nodes[0].base)
		if release == secondRelease { // it has kept its default
			c.awaitFinding(finding.SplitsEarly, "")
			runTool(t, "set", "cluster.split_at", "auto", "--url", c.nodes[0].base).want(t, 0, "set")
			c.awaitNoFinding(finding.SplitsEarly)
		}
		waitSaying(t, " auto\n", "set", "--url", c.nodes[0].base)
		runTool(t, "split", "--url", c.nodes[0].base).want(t, 0, "3 shards")
		c.start(c.addNode(), "--join", c.nodes[0].peer)
		waitPlaced(t, c.nodes, 3)
		wantAudience(c.nodes...)
		result := load.finish()
		result.mustNotWait(t, 10*time.Second)
		verify(t, c.nodes, result.model, 60, database)

		c.kill(c.nodes...)
		c.startAll()
		c.waitReady(c.nodes...)
		verify(t, c.nodes, result.model, 60, database)
	})
}

// All nodes of a release are killed, and today's program opens their directories.
func TestUpgradeOfDirectories(t *testing.T) {
	forEachRelease(t, func(t *testing.T, release, old string) {
		c, data := fillReleased(t, release, old)
		c.kill(c.nodes...)
		for _, n := range c.nodes {
			n.program = headcountPath
		}
		data.startAndVerify(t, c)

		// The first trim needs no command about purges.
		const id = "upgraded@example.com"
		runTool(t, "put", id, "vip", "--url", c.nodes[0].base).want(t, 0, "created")
		runTool(t, "set", "postgres.window_max", "1s", "--url", c.nodes[0].base).want(t, 0, "set")
		waitOutOfBackups(t, id, c.nodes[0])
	})
}

// A backup that a release has written is restored into a new cluster of today's program.
func TestUpgradeFromABackup(t *testing.T) {
	old := releasedProgram(t, secondRelease)
	parallelHeavy(t)
	released, data := fillReleased(t, secondRelease, old)
	file := filepath.Join(t.TempDir(), "backup")
	runReleased(t, old, "backup", "--url", released.nodes[0].base, "--to", file)
	released.kill(released.nodes...)

	runTool(t, "backup", "verify", file).want(t, 0, "intact")
	c := newCluster(t, 3, settings{postgresURL: data.database})
	c.offline(c.nodes[0], "restore", file).want(t, 0, "done")
	data.startAndVerify(t, c)
}

// releasedData is what a cluster of a release holds.
type releasedData struct {
	release, database string
	memberships       model
	at                int64  // Unix seconds
	pastAndFuture     string // its history and forecasts at that instant
}

// fillReleased returns a running cluster of a release that has snapshots, log entries after them, a history,
// and rows that PostgreSQL still lacks. That of a later release than the first also has a split, a suppressed user and a
// changed setting.
func fillReleased(t *testing.T, release, program string) (*cluster, releasedData) {
	t.Helper()
	d := releasedData{release: release, database: newDatabase(t)}
	c := startReleased(t, program, settings{postgresURL: d.database, tickSchedule: "@every 1s"})
	first := c.nodes[0]
	d.memberships = startLoad(t, bases(c.nodes), loadOptions{writers: 8, writes: 3000, perSecond: 2000, bucketSeconds: 60, seed: 1}).finish().model
	writeMany(t, first, "many", 10_000, d.memberships) // several times snapshot_bytes in each shard
	eventually(t, time.Minute, "a snapshot of a shard", func() error {
		if last(first.data, "groups", "shard-*", "snapshots", "*") == "" {
			return os.ErrNotExist
		}
		return nil
	})
	if release != firstRelease {
		runReleased(t, program, "split", "--url", first.base)
		waitPlaced(t, c.nodes, 3)
		runReleased(t, program, "rm", "gone", "--suppress", "1d", "--url", first.base)
		runReleased(t, program, "set", "cluster.history_points", "777", "--url", first.base)
	}
	verifySettled(t, c.nodes, true)
	execute(t, d.database, `create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
		create trigger refuse before insert or update on headcount_cursor execute function refuse()`)
	writeMany(t, first, "waits", 100, d.memberships)
	d.at = time.Now().Unix() - 2
	d.pastAndFuture = pastAndFuture(t, first, d.at)
	return c, d
}

// startAndVerify starts a cluster, which must have all of d, take writes, and complete the copy in PostgreSQL.
func (d releasedData) startAndVerify(t *testing.T, c *cluster) {
	t.Helper()
	execute(t, d.database, `drop trigger refuse on headcount_cursor`)
	c.startAll()
	c.waitReady(c.nodes...)
	n := c.nodes[len(c.nodes)-1]
	if got := pastAndFuture(t, n, d.at); got != d.pastAndFuture {
		t.Errorf("history and forecasts are now:\n%s\nthey were:\n%s", got, d.pastAndFuture)
	}
	if d.release != firstRelease {
		runTool(t, "put", "gone", "vip", "--url", n.base).want(t, 0, "suppressed")
		runTool(t, "set", "--url", n.base).want(t, 0, " 777\n")
	}
	writeMany(t, n, "new", 100, d.memberships)
	verify(t, c.nodes, d.memberships, 60, d.database)
}

// A program written against the first release's Go client compiles with today's, and works: here,
// that release's own commands.
func TestReleasedClientProgram(t *testing.T) {
	source := sourceOf(t, firstRelease)
	if err := os.RemoveAll(filepath.Join(source, "client")); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(source, "client"), os.DirFS("../client")); err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "program")
	buildIn(t, source, program)
	parallelLight(t)

	c := startCluster(t, settings{})
	urls := strings.Join(bases(c.nodes), ",")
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
	eventually(t, 10*time.Second, "counting 300 users", func() error {
		counts, err := getCounts(t.Context(), c.nodes[0].base)
		if err == nil && (len(counts) != 1 || counts[0].UsersCount != 300) {
			err = fmt.Errorf("%v", counts)
		}
		return err
	})
}
