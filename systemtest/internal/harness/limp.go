//go:build linux

package harness

import (
	"testing"
	"time"

	"headcount/internal/testenv"
	"headcount/internal/testenv/limp"
)

// NeedSlowSyncs ends a test on a machine where [Cluster.SlowSyncs] does not work.
func NeedSlowSyncs(t testing.TB) {
	t.Helper()
	if err := limp.CanSlowSyncs(); err != nil {
		testenv.Unavailable(t, err)
	}
}

// SlowSyncs delays every sync of a node's process, until the repair or the end of the test.
func (c *Cluster) SlowSyncs(n *Node, delay time.Duration) (repair func()) {
	c.T.Helper()
	repair, err := limp.SlowSyncs(n.Process.PID(), delay)
	if err != nil {
		c.T.Fatal(err)
	}
	c.T.Logf("%s: the syncs of %s take %v", time.Now().Format(TimeOfDay), n.ID, delay)
	c.T.Cleanup(repair)
	return repair
}

// Starve gives a node's process a ninth of the time, until the repair or the end of the test.
func (c *Cluster) Starve(n *Node) (repair func()) {
	c.T.Helper()
	c.T.Logf("%s: %s is starved", time.Now().Format(TimeOfDay), n.ID)
	repair = limp.Starve(n.Process.cmd.Process)
	c.T.Cleanup(repair)
	return repair
}
