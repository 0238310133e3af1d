package systemtest

import (
	"os"
	"path/filepath"
	"testing"

	"headcount/internal/testenv"
	"headcount/systemtest/internal/disk"
	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/netns"
	"headcount/systemtest/internal/workload"
)

// Only a power loss of a majority reveals a missing sync. After a kill, the kernel still has what was written,
// and a single node gets what it has lost from the others.
func TestWholeClusterLosesPower(t *testing.T) {
	harness.ParallelHeavy(t)
	inside, err := harness.InNamespaces(t)
	if err != nil {
		testenv.Unavailable(t, err)
	} else if !inside {
		return
	}
	if _, err := netns.New(t); err != nil { // brings loopback up
		t.Fatal(err)
	}
	t.Run("each log is synced", func(t *testing.T) { losePowerUnderLoad(t, 2, false) })
	t.Run("the journal is synced", func(t *testing.T) { losePowerUnderLoad(t, 4, true) })
}

func losePowerUnderLoad(t *testing.T, shards int, wantJournal bool) {
	c := harness.NewCluster(t, 0, harness.Settings{Shards: shards})
	disks := make(map[*harness.Node]*disk.Disk)
	for range 3 {
		d, err := disk.New(t, filepath.Join(t.TempDir(), "disk")) // before the node, so that it is unmounted after the node has ended
		if err != nil {
			testenv.Unavailable(t, err)
		}
		n := c.AddNode()
		n.Data = filepath.Join(d.Dir, "data")
		disks[n] = d
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)
	options := workload.Light(t)
	options.Writes = 2000
	load := workload.Start(t, harness.Bases(c.Nodes), options)

	load.Reach(load.Percent(80))
	for _, n := range c.Nodes {
		c.Pause(n) // it must not see its disk fail first
	}
	for _, n := range c.Nodes {
		_, err := os.Stat(filepath.Join(n.Data, "groups", "journal"))
		if hasJournal := err == nil; hasJournal != wantJournal {
			t.Fatalf("%s has a journal: %v, want %v with %d shards", n.ID, hasJournal, wantJournal, shards)
		}
		if err := disks[n].LosePower(n.Process.Kill); err != nil {
			t.Fatal(err)
		}
	}
	c.StartAll()
	c.WaitReady(c.Nodes...)

	workload.Verify(t, c.Nodes, load.Finish().Model, options.BucketSeconds, "")
}
