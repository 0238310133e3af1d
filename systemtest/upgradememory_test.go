package systemtest

import (
	"strings"
	"testing"
)

// Today's status warns of a released node whose memory an upgrade may fill, and of no other.
func TestUpgradeIsWarnedOfMemory(t *testing.T) {
	const warning = "an upgrade may fill the memory"
	old := releasedProgram(t, secondRelease)
	parallelLight(t)
	c := startReleased(t, old, settings{shards: 1, more: "write: {memory_bytes_max: 16MiB}\n"}) // 2 MiB for memberships
	n := c.nodes[0]
	wantNoWarning := func(when string) {
		t.Helper()
		page := runTool(t, "status", "--url", n.base)
		if page.want(t, 0, n.id); strings.Contains(page.stdout, warning) {
			t.Errorf("%s:\n%s", when, page.stdout)
		}
	}
	writeMany(t, n, "first", 60_000, model{})
	wantNoWarning("at two fifths of the budget")
	writeMany(t, n, "second", 70_000, model{})
	waitSaying(t, warning, "status", "--url", n.base)

	c.kill(n)
	n.program = headcountPath
	c.start(n)
	c.waitReady(n)
	wantNoWarning("after the upgrade")
}
