package systemtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

func TestScheduledBackups(t *testing.T) {
	harness.ParallelLight(t)
	dir := t.TempDir()
	const another = "headcount-00000000-20000101T000000Z.backup"
	harness.WriteText(t, "of another cluster", dir, another)
	c := harness.StartCluster(t, harness.Settings{More: fmt.Sprintf("backup: {to: %q, every: 1s, keep: 2}\n", dir)})
	for range 3 {
		harness.WaitLogged(t, c.Nodes[:1], "action=backup", func() {})
	}
	harness.WaitSaying(t, "n1: last backup 20", "status", "--url", c.Nodes[2].Base)
	harness.WaitLogged(t, c.Nodes[1:2], "action=backup", func() { c.Kill(c.Nodes[0]) })

	c.Settings.More = fmt.Sprintf("backup: {to: %q, every: 1s}\n", filepath.Join(dir, another))
	c.WriteFile(c.Nodes)
	harness.WaitSaying(t, "backup-failed: node n2", "status", "--url", c.Nodes[2].Base)
	if files, _ := filepath.Glob(dir + "/*"); len(files) != 3 {
		t.Errorf("%q, want two and the other cluster's", files)
	}
	harness.Command(t, "backup", "verify", harness.LastFile(dir, "*")).Want(t, 0, "intact")
}

func TestScheduledBackupsWaitForTheResync(t *testing.T) {
	harness.ParallelLight(t)
	dir, file := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	c := harness.StartCluster(t, harness.Settings{PostgresURL: postgres.NewDatabase(t)})
	n := c.Nodes[0]
	headcount := func(args ...string) harness.Result { return harness.Command(t, append(args, "--url", n.Base)...) }
	headcount("put", "ann", "sports").Want(t, 0, "created")
	headcount("backup", "--to", file).Want(t, 0, "wrote")
	headcount("rm", "ann", "--suppress", "none").Want(t, 0, "erased")
	waitCopied(t, n)

	c.Kill(c.Nodes...)
	for _, each := range c.Nodes {
		each.Data = t.TempDir()
	}
	c.Settings.More = fmt.Sprintf("backup: {to: %q, every: 1s, keep: 100}\n", dir)
	c.WriteFile(c.Nodes)
	c.Offline(n, "restore", file).Want(t, 0, "")
	c.StartAll()
	c.WaitReady(c.Nodes...)
	time.Sleep(15 * time.Second) // after which a backup would be overdue
	if early := harness.LastFile(dir, "*"); early != "" {
		t.Errorf("%s was written while the cluster had an erased user", early)
	}
	if status := headcount("status").Stdout; strings.Contains(status, string(finding.BackupFailed)) {
		t.Errorf("the wait counts as a failure:\n%s", status)
	}
	harness.WaitLogged(t, c.Nodes[:1], "action=backup", func() { headcount("resync").Want(t, 0, "") })
}

func TestSettingsByCommandAndFile(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1})
	base := c.Nodes[1].Base
	harness.Command(t, "set", "cluster.shards", "2", "--url", base).Want(t, 1, "those that can are")
	harness.Command(t, "set", "cluster.segments_max", "many", "--url", base).Want(t, 1, "write a whole number")
	harness.WaitSaying(t, "copies nothing", "set", "postgres.window_max", "1h", "--url", base)
	harness.Command(t, "set", "cluster.segments_max", "1", "--url", base).Want(t, 0, "set")
	harness.Command(t, "set", "tick.schedule", "@weekly", "--url", base).Want(t, 0, "set")

	c.Settings.TickSchedule = "@hourly" // the later change wins, and only for its key
	harness.Command(t, "serve", "--check", "--config", c.WriteFile(c.Nodes)).Want(t, 0, "is valid")
	for _, n := range c.Nodes {
		harness.WaitSaying(t, "@hourly", "set", "--url", n.Base)
	}
	c.Kill(c.Nodes...)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	harness.Command(t, "put", "u1", "first", "--url", base).Want(t, 0, "created")
	harness.Command(t, "put", "u1", "second", "--url", base).Want(t, 1, "422")
	if f := c.AwaitFinding(finding.SettingsDiffer, "n1"); !strings.HasSuffix(f.Message, "differs from the cluster's settings in cluster.segments_max") {
		t.Error(f)
	}
	harness.Command(t, "set", "cluster.segments_max", "10000", "--url", base).Want(t, 0, "set")
	c.AwaitNoFinding(finding.SettingsDiffer)
	c.Settings.More = "write: {timeout: 4s}\n"
	c.WriteFile(c.Nodes)
	harness.WaitSaying(t, "take effect only after a restart", "status", "--url", base)
	harness.Command(t, "serve", "--check", "--config", harness.WriteInput(t, "cluster.yml", "tik: {}")).Want(t, 1, "cluster.yml:1: tik")
}

func TestJoinAndLeaveExplainThemselves(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	base, n := c.Nodes[0].Base, c.AddNode()
	c.Start(n)
	harness.WaitSaying(t, "does not know this node", "status", "--url", n.Base)
	harness.Command(t, "join", n.ID, n.HTTP, "--url", base).Want(t, 1, "it is an HTTP port")
	harness.Command(t, "join", n.ID, n.Peer, "--url", base).Want(t, 0, "n4 (joining)")
	if err := harness.Ready(n); err != nil {
		t.Errorf("after the join: %v", err)
	}
	c.Kill(n)
	harness.WaitSaying(t, "n4    member  NO", "status", "--url", base)
	harness.Command(t, "leave", n.ID, "--url", base).Want(t, 1, "--force")
	harness.Command(t, "leave", n.ID, "--force", "--url", base).Want(t, 0, "left")
	harness.Command(t, "leave", "n1", "--url", base).Want(t, 0, "n1 (leaving)")
}

// One node has little memory. Another refuses for it, until a segment is emptied.
func TestMemoryFull(t *testing.T) {
	c := harness.NewCluster(t, 3, harness.Settings{})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	c.Kill(c.Nodes[2])
	c.Settings.More = "write: {memory_bytes_max: 16MiB}\n"
	c.Start(c.Nodes[2])
	c.WaitReady(c.Nodes...)
	base, user := c.Nodes[0].Base, 0
	harness.Eventually(t, time.Minute, "a refusal", func() error {
		var body strings.Builder
		for end := user + 20_000; user < end; user++ {
			fmt.Fprintf(&body, `{"ID":"u%d","segment":"large"}`+"\n", user)
		}
		return harness.WantReply("POST", base+"/users", body.String(), 503, "memory-full", "Content-Type: application/x-ndjson")
	})
	if user < 100_000 || user > 400_000 {
		t.Errorf("%d users were sent until 2 MiB were full", user)
	}
	harness.Command(t, "put", "u1", "small", "--url", base).Want(t, 1, "2 MiB of the 16 MiB that node n3 has")
	harness.Command(t, "rm", "u1", "--suppress", "none", "--url", base).Want(t, 0, "erased")
	harness.Command(t, "empty", "large", "--url", base).Want(t, 0, "emptied")
	harness.WaitSaying(t, "created", "put", "u1", "small", "--url", base)
}
