package systemtest

import (
	"fmt"
	"path/filepath"
	"testing"
)

func TestScheduledBackups(t *testing.T) {
	t.Parallel()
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
	waitSaying(t, "n2: warning: its last backup failed", "status", "--url", c.nodes[2].base)
	if files, _ := filepath.Glob(dir + "/*"); len(files) != 3 {
		t.Errorf("%q, want two and the other cluster's", files)
	}
	runTool(t, "backup", "verify", last(dir, "*")).want(t, 0, "intact")
}

func TestSettingsByCommandAndFile(t *testing.T) {
	t.Parallel()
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
	runTool(t, "status", "--url", base).want(t, 0, "other values than the cluster for cluster.segments_max\n")
	runTool(t, "serve", "--check", "--config", writeInput(t, "cluster.yml", "tik: {}")).want(t, 1, "cluster.yml:1: tik")
}

func TestJoinAndLeaveExplainThemselves(t *testing.T) {
	t.Parallel()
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
