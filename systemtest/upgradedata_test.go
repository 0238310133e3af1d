package systemtest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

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
	forEachRelease(t, allReleases[1:], func(t *testing.T, release, old string) { // the first has no backups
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
	guards            *guardedData        // nil before the sixth release
	at                int64               // Unix seconds
	pastAndFuture     string              // its history and forecasts at that instant
}

// fillReleased returns a running cluster of a release that has snapshots, log entries after them, a history,
// and rows that PostgreSQL still lacks. That of a later release than the first also has a split, a suppressed user and a
// changed setting. From the fifth on it has order values, and a replacement that PostgreSQL has in part, and from the sixth on
// [guardedData].
func fillReleased(t *testing.T, release, program string) (*harness.Cluster, releasedData) {
	t.Helper()
	d := releasedData{release: release, database: postgres.NewDatabase(t), list: newFollowedList(t, release)}
	c := startReleased(t, program, harness.Settings{PostgresURL: d.database, TickSchedule: "@every 1s", More: d.list.sections()})
	first := c.Nodes[0]
	d.list.begin(first)
	if isSince(release, fifthRelease) {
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
	if isSince(release, fifthRelease) {
		d.replacement = stallReplacement(&site{Cluster: c, t: t, database: d.database}, program)
		removeInOrder(t, first, "in-log")
	}
	if isSince(release, sixthRelease) {
		d.guards = fillGuards(t, c, program)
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
	if d.guards != nil && !d.restored { // a restore ends a drain
		wantDrainedAndUndrain(t, c)
	}
	c.WaitReady(c.Nodes...)
	n := c.Nodes[len(c.Nodes)-1]
	if got := pastAndFuture(t, n, d.at); got != d.pastAndFuture {
		t.Errorf("history and forecasts are now:\n%s\nthey were:\n%s", got, d.pastAndFuture)
	}
	if d.release != firstRelease {
		harness.Command(t, "put", "gone", "vip", "--url", n.Base).Want(t, 0, "suppressed")
		harness.Command(t, "set", "--url", n.Base).Want(t, 0, " 777\n")
	}
	if isSince(d.release, fifthRelease) {
		wantOrderRemembered(t, n, "in-snapshot")
		wantOrderRemembered(t, n, "in-log")
		if d.restored { // the backup lacks nothing, but lists warn until an operator says so
			c.AwaitFinding(finding.ResyncNeeded, "")
			harness.WaitSaying(t, "dismissed", "dismiss", string(finding.ResyncNeeded), "--url", n.Base)
		}
		d.replacement.finish(n)
	}
	if d.guards != nil {
		d.guards.verify(t, n, d.restored)
	}
	workload.WriteMany(t, n, "new", 100, d.memberships)
	d.list.change(n)
	workload.Verify(t, c.Nodes, d.memberships, 60, d.database)
	d.list.verify(n)
}
