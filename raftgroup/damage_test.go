package raftgroup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"headcount/raftgroup/internal/rafttest"
)

// A replica whose data is gone, in whole or in part, does not open. Once its vote is taken away and
// the data set aside, it gets everything from the others.
func TestDamagedReplicaDoesNotOpenUntilItIsSetAside(t *testing.T) {
	t.Parallel()
	g := startReplicas(t, 3)
	leader := g.all[0]
	for range 20 {
		leader.mustApply(t, "x")
	}
	id := g.all[2].options.Node
	g.all[2].close(t)
	g.all = g.all[:2]
	o := g.options(id)
	o.HadData = true
	dir := filepath.Join(o.Dir, o.Name)
	out := filepath.Join(t.TempDir(), "out")
	for _, gone := range []string{"wal", "."} {
		if err := os.Rename(filepath.Join(dir, gone), out); err != nil {
			t.Fatal(err)
		}
		_, err := Open(o)
		if damage := new(Damage); !errors.As(err, &damage) || damage.Group != "test" || !strings.Contains(err.Error(), "group test is damaged") {
			t.Errorf("without %s: %v, want a Damage", gone, err)
		}
		if err := errors.Join(os.RemoveAll(filepath.Join(dir, gone)), os.Rename(out, filepath.Join(dir, gone))); err != nil {
			t.Fatal(err)
		}
	}

	if err := leader.Demote(t.Context(), id); err != nil {
		t.Fatal(err)
	}
	if voters := leader.Voters(); slices.Contains(voters, id) {
		t.Errorf("%s still votes: %v", id, voters)
	}
	for range 2 { // the second time there is nothing to set aside, and the first stays
		if err := SetAside(o.Dir, o.Name); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(filepath.Join(o.Dir, "damaged-test", "log.db")); err != nil {
		t.Errorf("what was set aside: %v", err)
	}
	g.all = append(g.all, g.start(id))
	g.awaitSame(0)
	rafttest.Eventually(t, "it to know that it has no vote", func() bool { return g.all[2].Status().Role == Nonvoter })
}
