package systemtest

import (
	"strings"
	"testing"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// Today's status warns of a released node whose memory an upgrade may fill, and of no other.
func TestUpgradeIsWarnedOfMemory(t *testing.T) {
	const warning = "an upgrade may fill the memory"
	old := harness.ReleasedProgram(t, secondRelease)
	harness.ParallelLight(t)
	c := startReleased(t, old, harness.Settings{Shards: 1, More: "write: {memory_bytes_max: 16MiB}\n"}) // 2 MiB for memberships
	n := c.Nodes[0]
	wantNoWarning := func(when string) {
		t.Helper()
		page := harness.Command(t, "status", "--url", n.Base)
		if page.Want(t, 0, n.ID); strings.Contains(page.Stdout, warning) {
			t.Errorf("%s:\n%s", when, page.Stdout)
		}
	}
	workload.WriteMany(t, n, "first", 60_000, workload.Model{})
	wantNoWarning("at two fifths of the budget")
	workload.WriteMany(t, n, "second", 70_000, workload.Model{})
	harness.WaitSaying(t, warning, "status", "--url", n.Base)

	c.Kill(n)
	n.Program = harness.Program
	c.Start(n)
	c.WaitReady(n)
	wantNoWarning("after the upgrade")
}
