package systemtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"headcount/internal/finding"
)

func TestScheduledBackups(t *testing.T) {
	parallelLight(t)
	dir := t.TempDir()
	const another = "headcount-00000000-20000101T000000Z.backup"
	writeText(t, "of another cluster", dir, another)
	c := startCluster(t, settings{more: fmt.Sprintf("backup: {to: %q, every: 1s, keep: 2}\n", dir)})
	for range 3 {
		waitLogged(t, c.nodes[:1], "action=backup", func() {})
	}
	waitSaying(t, "n1: last backup 20", "status", "--url", c.nodes[2].base)
	waitLogged(t, c.nodes[1:2], "action=backup", func() { c.kill(c.nodes[0]) })

	c.settings.more = fmt.Sprintf("backup: {to: %q, every: 1s}\n", filepath.Join(dir, another))
	c.writeFile(c.nodes)
	waitSaying(t, "backup-failed: node n2", "status", "--url", c.nodes[2].base)
	if files, _ := filepath.Glob(dir + "/*"); len(files) != 3 {
		t.Errorf("%q, want two and the other cluster's", files)
	}
	runTool(t, "backup", "verify", last(dir, "*")).want(t, 0, "intact")
}

func TestSettingsByCommandAndFile(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{shards: 1})
	base := c.nodes[1].base
	runTool(t, "set", "cluster.shards", "2", "--url", base).want(t, 1, "those that can are")
	runTool(t, "set", "cluster.segments_max", "many", "--url", base).want(t, 1, "write a whole number")
	waitSaying(t, "copies nothing", "set", "postgres.window_max", "1h", "--url", base)
	runTool(t, "set", "cluster.segments_max", "1", "--url", base).want(t, 0, "set")
	runTool(t, "set", "tick.schedule", "@weekly", "--url", base).want(t, 0, "set")

	c.settings.tickSchedule = "@hourly" // the later change wins, and only for its key
	runTool(t, "serve", "--check", "--config", c.writeFile(c.nodes)).want(t, 0, "is valid")
	for _, n := range c.nodes {
		waitSaying(t, "@hourly", "set", "--url", n.base)
	}
	c.kill(c.nodes...)
	c.startAll()
	c.waitReady(c.nodes...)
	runTool(t, "put", "u1", "first", "--url", base).want(t, 0, "created")
	runTool(t, "put", "u1", "second", "--url", base).want(t, 1, "422")
	if f := c.awaitFinding(finding.SettingsDiffer, "n1"); !strings.HasSuffix(f.Message, "other values than the cluster for cluster.segments_max") {
		t.Error(f)
	}
	runTool(t, "set", "cluster.segments_max", "10000", "--url", base).want(t, 0, "set")
	c.awaitNoFinding(finding.SettingsDiffer)
	c.settings.more = "write: {timeout: 4s}\n"
	c.writeFile(c.nodes)
	waitSaying(t, "changes that take a restart", "status", "--url", base)
	runTool(t, "serve", "--check", "--config", writeInput(t, "cluster.yml", "tik: {}")).want(t, 1, "cluster.yml:1: tik")
}

func TestJoinAndLeaveExplainThemselves(t *testing.T) {
	parallelLight(t)
	c := startCluster(t, settings{})
	base, n := c.nodes[0].base, c.addNode()
	c.start(n)
	waitSaying(t, "does not know this node", "status", "--url", n.base)
	runTool(t, "join", n.id, n.http, "--url", base).want(t, 1, "it is an HTTP port")
	runTool(t, "join", n.id, n.peer, "--url", base).want(t, 0, "n4 (joining)")
	if err := ready(n); err != nil {
		t.Errorf("after the join: %v", err)
	}
	c.kill(n)
	waitSaying(t, "n4    member  NO", "status", "--url", base)
	runTool(t, "leave", n.id, "--url", base).want(t, 1, "--force")
	runTool(t, "leave", n.id, "--force", "--url", base).want(t, 0, "left")
	runTool(t, "leave", "n1", "--url", base).want(t, 0, "n1 (leaving)")
}

// One node has little memory. Another refuses for it, until a segment is emptied.
func TestMemoryFull(t *testing.T) {
	c := newCluster(t, 3, settings{})
	c.startAll()
	c.waitReady(c.nodes...)
	c.kill(c.nodes[2])
	c.settings.more = "write: {memory_bytes_max: 16MiB}\n"
	c.start(c.nodes[2])
	c.waitReady(c.nodes...)
	base, user := c.nodes[0].base, 0
	eventually(t, time.Minute, "a refusal", func() error {
		var body strings.Builder
		for end := user + 20_000; user < end; user++ {
			fmt.Fprintf(&body, `{"ID":"u%d","segment":"large"}`+"\n", user)
		}
		return wantReply("POST", base+"/users", body.String(), 503, "memory-full", "Content-Type: application/x-ndjson")
	})
	if user < 100_000 || user > 400_000 {
		t.Errorf("%d users were sent until 2 MiB were full", user)
	}
	runTool(t, "put", "u1", "small", "--url", base).want(t, 1, "2 MiB of the 16 MiB that node n3 has")
	runTool(t, "rm", "u1", "--url", base).want(t, 0, "erased")
	runTool(t, "empty", "large", "--url", base).want(t, 0, "emptied")
	waitSaying(t, "created", "put", "u1", "small", "--url", base)
}
