package systemtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/pgsink"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// pastAndFuture is what a node says of the ticks before an instant, and of the days after it.
func pastAndFuture(t *testing.T, n *harness.Node, now int64) (all string) {
	t.Helper()
	for _, path := range []string{
		fmt.Sprintf("/segments/%s/history?to=%d", url.PathEscape(workload.Segments[0]), now),
		fmt.Sprintf("/segments/count?at=%d", now+86400), fmt.Sprintf("/segments/count?at=%d", now+100*86400),
	} {
		var got json.RawMessage
		if err := harness.Get(t.Context(), n.Base+path+"&consistency=linearizable", &got); err != nil || !bytes.Contains(got, []byte("usersCount")) {
			t.Fatalf("%s: %s, %v", path, got, err)
		}
		all += string(got)
	}
	return all
}

// A backup is taken while PostgreSQL lags, and five other nodes go on from it. Then PostgreSQL is set back.
func TestBackupAndRestore(t *testing.T) {
	harness.ParallelHeavy(t)
	database := postgres.NewDatabase(t)
	old := harness.StartCluster(t, harness.Settings{PostgresURL: database, TickSchedule: "@every 1s"})
	base, file := old.Nodes[1].Base, filepath.Join(t.TempDir(), "backup")
	load := workload.Start(t, harness.Bases(old.Nodes), workload.Options{Writers: 8, Writes: 6000, PerSecond: 2000, BucketSeconds: 60, Seed: 1})
	load.Reach(3000)
	harness.Command(t, "backup", "--url", base, "--to", file).Want(t, 0, "wrote")
	harness.Command(t, "backup", "verify", file).Want(t, 0, "intact")
	postgres.Execute(t, database, `create function refuse() returns trigger language plpgsql as 'begin raise disk_full; end';
		create trigger refuse before insert or update on headcount_cursor execute function refuse()`)
	want := load.Finish().Model
	workload.WriteMany(t, old.Nodes[0], "waits", 100, want)
	harness.Command(t, "rm", "gone", "--suppress", "1d", "--url", base).Want(t, 0, "erased")
	harness.Command(t, "set", "cluster.history_points", "777", "--url", base).Want(t, 0, "set")
	now := time.Now().Unix() - 2
	before := pastAndFuture(t, old.Nodes[0], now)
	whole := harness.Command(t, "backup", "--url", base, "--to", "-").Stdout
	old.Kill(old.Nodes...)
	postgres.Execute(t, database, `drop trigger refuse on headcount_cursor; create table users_then as table users; create table cursor_then as table headcount_cursor`)

	c := harness.NewCluster(t, 5, harness.Settings{PostgresURL: database})
	harness.WriteText(t, whole[:len(whole)-1], file)
	c.Offline(c.Nodes[1], "restore", file).Want(t, 1, "incomplete")
	harness.WriteText(t, whole, file)
	old.Offline(old.Nodes[0], "restore", file).Want(t, 1, "has the data of a cluster")
	c.Offline(c.Nodes[1], "restore", file).Want(t, 0, "done")
	c.Offline(c.Nodes[0], "restore", file).Want(t, 0, "done") // by mistake
	for _, n := range c.Nodes[1:] {
		c.Start(n)
	}
	c.WaitReady(c.Nodes[1:]...)
	c.Offline(c.Nodes[0], "serve").Want(t, 1, "another restore")
	c.Nodes[0].Data = t.TempDir()
	c.Start(c.Nodes[0])
	c.WaitReady(c.Nodes...)
	last := c.Nodes[4]
	if after := pastAndFuture(t, last, now); after != before {
		t.Errorf("after the restore:\n%s\nbefore:\n%s", after, before)
	}
	goOnWithoutResync(c)
	harness.Command(t, "put", "gone", "vip", "--url", last.Base).Want(t, 0, "suppressed")
	harness.Command(t, "set", "--url", last.Base).Want(t, 0, " 777\n")
	workload.WriteMany(t, last, "new", 100, want)
	workload.Verify(t, c.Nodes, want, 60, database)

	postgres.Execute(t, database, `truncate headcount_cursor, users; insert into users table users_then; insert into headcount_cursor table cursor_then`)
	workload.WriteMany(t, last, "newer", 100, want)
	takeDatabaseOver(c)
	workload.Verify(t, c.Nodes, want, 60, database)
}

// takeDatabaseOver gives a cluster the database of one that has stopped. The finding is gone afterwards, so the next is a new one.
func takeDatabaseOver(c *harness.Cluster) {
	c.T.Helper()
	c.AwaitFinding(finding.PostgresTaken, "")
	harness.Command(c.T, "dismiss", string(finding.PostgresTaken), "--url", c.FirstRunning().Base).Want(c.T, 0, "dismissed")
	c.AwaitNoFinding(finding.PostgresTaken)
}

// goOnWithoutResync has a restored cluster serve and copy. A resync would hide what the restore itself has lost.
func goOnWithoutResync(c *harness.Cluster) {
	c.T.Helper()
	takeDatabaseOver(c)
	dismissResyncNeeded(c)
}

// dismissResyncNeeded first waits for the report of all missing writes, because a later report brings the finding back.
func dismissResyncNeeded(c *harness.Cluster) {
	c.T.Helper()
	behind := awaitShardsBehindPostgres(c)
	c.AwaitFindings(harness.FindingWithin, fmt.Sprint("resync-needed naming the shards ", behind), func(list []finding.Finding) bool {
		return slices.ContainsFunc(list, func(f finding.Finding) bool {
			isUnnamed := func(shard int) bool { return !slices.Contains(f.Shards, shard) }
			return f.Code == finding.ResyncNeeded && !slices.ContainsFunc(behind, isUnnamed)
		})
	})
	harness.Command(c.T, "dismiss", string(finding.ResyncNeeded), "--url", c.FirstRunning().Base).Want(c.T, 0, "dismissed")
	c.AwaitNoFinding(finding.ResyncNeeded)
}

// awaitShardsBehindPostgres waits until the copy of each shard works, and returns the shards that lack writes which PostgreSQL has.
func awaitShardsBehindPostgres(c *harness.Cluster) (behind []int) {
	c.T.Helper()
	harness.Eventually(c.T, harness.FindingWithin, "the copy of each shard working", func() error {
		behind = nil
		for _, n := range c.Running() {
			var view struct{ Postgres pgsink.Status }
			if err := harness.Get(c.T.Context(), n.Base+"/cluster", &view); err != nil {
				return err
			}
			for _, stream := range view.Postgres.Streams {
				if stream.Failure != "" {
					return fmt.Errorf("shard %d: %s", stream.Shard, stream.Failure)
				}
				if stream.Ahead != nil {
					behind = append(behind, int(stream.Shard))
				}
			}
		}
		return nil
	})
	return behind
}

// What was written after a backup is reported and comes back from PostgreSQL. So does everything, without one.
func TestWhatOnlyPostgresHas(t *testing.T) {
	harness.ParallelLight(t)
	database, file, want := postgres.NewDatabase(t), filepath.Join(t.TempDir(), "backup"), workload.Model{}
	c := harness.NewCluster(t, 1, harness.Settings{PostgresURL: database})
	n := c.Nodes[0]
	c.Start(n)
	workload.WriteMany(t, n, "before", 100, want)
	harness.Command(t, "backup", "--url", n.Base, "--to", file).Want(t, 0, "wrote")
	for i, restores := range []bool{true, true, false} {
		workload.WriteMany(t, n, fmt.Sprint("after", i), 100, want)
		workload.VerifySettled(t, c.Nodes, true)
		c.Kill(n)
		if n.Data = t.TempDir(); restores {
			c.Offline(n, "restore", file).Want(t, 0, "done")
		}
		c.Start(n)
		c.WaitReady(n)
		takeDatabaseOver(c)
		if restores {
			harness.WaitSaying(t, "writes that the cluster lacks", "status", "--url", n.Base)
			dismissResyncNeeded(c)
		}
		harness.Command(t, "import", "--from", "postgres", "--dsn", database, "--url", n.Base).Want(t, 0, fmt.Sprintf("read %d records", len(want)))
		workload.Verify(t, c.Nodes, want, 60, database)
	}
}

func TestRecoverFromOneSurvivor(t *testing.T) {
	harness.ParallelHeavy(t)
	database := postgres.NewDatabase(t)
	c := harness.StartCluster(t, harness.Settings{PostgresURL: database, Raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}})
	want := workload.Start(t, harness.Bases(c.Nodes), workload.Options{Writers: 8, Writes: 8000, PerSecond: 4000, BucketSeconds: 60, Seed: 1}).Finish().Model
	lost, survivor := c.Nodes[:2], c.Nodes[2]
	c.Kill(lost[0])
	workload.WriteMany(t, survivor, "last", 100, want) // so the survivor has all, but may not know that it is committed
	c.Kill(lost[1])
	harness.Command(t, "leave", "n1", "--force", "--url", survivor.Base).Want(t, 1, "no majority: no answer from n1, n2")
	c.Offline(survivor, "recover", "--yes").Want(t, 1, "stop all nodes first")
	c.Kill(survivor)
	c.Offline(survivor, "recover").Want(t, 1, "nothing was changed")
	c.Offline(survivor, "recover", "--yes").Want(t, 0, "until you run\nheadcount resync")
	c.Start(survivor)
	c.WaitReady(survivor)
	goOnWithoutResync(c)
	workload.Verify(t, c.Running(), want, 60, database)
	harness.Command(t, "resync", "--url", survivor.Base).Want(t, 0, "equal to PostgreSQL")
	c.AwaitNoFinding(finding.ResyncNeeded)
	c.AwaitFinding(finding.NodeNotJoined, lost[0].ID)
	workload.Verify(t, c.Running(), want, 60, database)

	for _, n := range lost {
		c.Offline(n, "serve").Want(t, 1, "was recovered or restored")
		if err := os.RemoveAll(n.Data); err != nil {
			t.Fatal(err)
		}
		c.Start(n)
	}
	c.WaitReady(c.Nodes...)
	c.AwaitNoFinding(finding.NodeNotJoined)
	c.Kill(survivor)
	workload.WriteMany(t, lost[0], "new", 100, want)
	c.Start(survivor)
	c.WaitReady(survivor)
	workload.Verify(t, c.Nodes, want, 60, database)
}

// The version names a shard that the backup does not have.
func TestVersionsOutliveTheRestoreOfABackupFromBeforeASplit(t *testing.T) {
	harness.ParallelLight(t)
	c, file := harness.NewCluster(t, 1, harness.Settings{Shards: 1}), filepath.Join(t.TempDir(), "backup")
	n := c.Nodes[0]
	c.Start(n)
	workload.WriteMany(t, n, "before", 10, workload.Model{})
	harness.Command(t, "backup", "--url", n.Base, "--to", file).Want(t, 0, "wrote")
	beginSplit(t, n, 2)
	emptied, err := harness.Send(t.Context(), harness.Request{Method: http.MethodDelete, URL: n.Base + "/segments/none"})
	held := emptied.Header.Get("Headcount-Version")
	if err != nil || !strings.Contains(held, ",1:") {
		t.Fatalf("%v with the version %q, %v", emptied, held, err)
	}
	c.Kill(n)
	n.Data = t.TempDir()
	c.Offline(n, "restore", file).Want(t, 0, "done")
	c.Start(n)
	c.WaitReady(n)
	for version, want := range map[string]int{held: http.StatusOK, "1:99999999999": http.StatusBadRequest} {
		for _, path := range []string{"/segments/count", "/users/before-1"} {
			got, err := harness.Send(t.Context(), harness.Request{Method: http.MethodGet, URL: n.Base + path, Header: map[string]string{"Headcount-Min-Version": version}})
			if err != nil || got.Status != want {
				t.Errorf("%s at %s: %v, %v; want %d", path, version, got, err, want)
			}
		}
	}
}
