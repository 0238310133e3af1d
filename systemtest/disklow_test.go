package systemtest

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"headcount/internal/finding"
)

// Another program fills the disk of n2 until a tenth is left.
func TestADiskRunsLow(t *testing.T) {
	parallelLight(t)
	inside, err := inNamespaces(t)
	if err != nil {
		unavailable(t, err)
	} else if !inside {
		return
	}
	if _, err := newNetwork(t); err != nil { // for its loopback device
		t.Fatal(err)
	}
	d, err := newDisk(t, filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		unavailable(t, err)
	}
	c := newCluster(t, 3, settings{})
	c.nodes[1].data = filepath.Join(d.dir, "n2")
	c.startAll()
	c.waitReady(c.nodes...)
	if list, err := findingsOf(c.nodes[1]); err != nil || slices.ContainsFunc(list, func(f finding.Finding) bool { return f.Code == finding.DiskLow }) {
		t.Fatalf("with an empty disk: %v, %v", list, err)
	}

	ballast := appendTo(t, filepath.Join(d.dir, "ballast"))
	defer ballast.Close()
	var fs unix.Statfs_t
	if err := unix.Statfs(d.dir, &fs); err != nil {
		t.Fatal(err)
	}
	if err := unix.Fallocate(int(ballast.Fd()), 0, 0, int64(fs.Bavail-fs.Blocks/10)*fs.Bsize); err != nil {
		t.Fatal(err)
	}
	c.awaitFinding(finding.DiskLow, "n2")
	if err := os.Truncate(ballast.Name(), 0); err != nil {
		t.Fatal(err)
	}
	c.awaitNoFinding(finding.DiskLow)
}
