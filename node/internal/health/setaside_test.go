package health

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"headcount/internal/finding"
	"headcount/node/internal/datadir"
)

func TestLostWritesStayUntilAnOperatorHasDecided(t *testing.T) {
	mn := &Monitor{Env: Env{Self: "n1", Dir: &datadir.Dir{Path: t.TempDir()}, Logger: slog.New(slog.DiscardHandler)}}
	for _, name := range []string{"groups/shard-0", "groups/damaged-shard-0", "groups/damaged-shard-1-lost-1234", "replaced/groups"} {
		if err := os.MkdirAll(filepath.Join(mn.Dir.Path, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		undecided bool
		left      []string
	}{
		{true, []string{"damaged-shard-1-lost-1234", "shard-0"}},
		{false, []string{"shard-0"}},
	} {
		var found []finding.Finding
		for _, data := range mn.Dir.SetAside() {
			found = append(found, mn.purge(data, c.undecided)...)
		}
		left, _ := filepath.Glob(filepath.Join(mn.Dir.Path, "*", "*"))
		for i := range left {
			left[i] = filepath.Base(left[i])
		}
		if !slices.Equal(left, c.left) || finding.Has(found, finding.PurgeOverdue) != c.undecided {
			t.Errorf("undecided: %v: %q are left with the findings %v, want %q", c.undecided, left, found, c.left)
		}
	}
}
