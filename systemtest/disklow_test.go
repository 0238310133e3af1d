package systemtest

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"headcount/internal/finding"
	"headcount/internal/testenv"
	"headcount/systemtest/internal/disk"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
)

// Another program fills the disk of n2 until a tenth is left.
func TestADiskRunsLow(t *testing.T) {
	harness.ParallelLight(t)
	inside, err := harness.InNamespaces(t)
	if err != nil {
		testenv.Unavailable(t, err)
	} else if !inside {
		return
	}
	if _, err := netns.New(t); err != nil { // for its loopback device
		t.Fatal(err)
	}
	d, err := disk.New(t, filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		testenv.Unavailable(t, err)
	}
	c := harness.NewCluster(t, 3, harness.Settings{})
	c.Nodes[1].Data = filepath.Join(d.Dir, "n2")
	c.StartAll()
	c.WaitReady(c.Nodes...)
	if list, err := harness.FindingsOf(c.Nodes[1]); err != nil || slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.DiskLow }) {
		t.Fatalf("with an empty disk: %v, %v", list, err)
	}

	ballast := harness.AppendTo(t, filepath.Join(d.Dir, "ballast"))
	defer ballast.Close()
	var fs unix.Statfs_t
	if err := unix.Statfs(d.Dir, &fs); err != nil {
		t.Fatal(err)
	}
	if err := unix.Fallocate(int(ballast.Fd()), 0, 0, int64(fs.Bavail-fs.Blocks/10)*fs.Bsize); err != nil {
		t.Fatal(err)
	}
	c.AwaitFinding(finding.DiskLow, "n2")
	if err := os.Truncate(ballast.Name(), 0); err != nil {
		t.Fatal(err)
	}
	c.AwaitNoFinding(finding.DiskLow)
}
