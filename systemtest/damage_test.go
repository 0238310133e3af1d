package systemtest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// damages are what disks do to the files of a shard, in the directory of its group.
var damages = []struct {
	name   string
	damage func(dir string) error
}{
	{"a flipped bit in an entry", func(dir string) error { return flipInLog(dir, false) }},
	{"a flipped bit in the frame of an entry", func(dir string) error { return flipInLog(dir, true) }},
	{"an empty log segment", func(dir string) error { return os.Truncate(harness.LastFile(dir, "wal", "0*.wal"), 0) }},
	{"an empty log.db", func(dir string) error { return os.Truncate(filepath.Join(dir, "log.db"), 0) }},
	{"a flipped bit in the newest snapshot", func(dir string) error {
		path := harness.LastFile(dir, "snapshots", "*", "state.bin")
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		data[len(data)/2] ^= 1
		return os.WriteFile(path, data, 0o600)
	}},
	{"no data", os.RemoveAll},
}

// TestDamagedDisk: the last writes are on two of three nodes, and one of these has its data damaged. It
// starts with the one that lacks them. They lose nothing and show no wrong count, and once the other is
// back, it heals.
func TestDamagedDisk(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1, Raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}})
	defer func() { c.T = t }() // for the cluster's end
	intact, damaged, away := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	group := filepath.Join(damaged.Data, "groups", "shard-0")
	want := workload.Model{}
	for i, d := range damages {
		passed := t.Run(d.name, func(t *testing.T) {
			c.T = t
			for round := 0; round == 0 || harness.LastFile(group, "snapshots", "*", "state.bin") == ""; round++ {
				workload.WriteMany(t, intact, fmt.Sprintf("%d-%d", i, round), 2000, want)
			}
			if err := away.Stop(); err != nil {
				t.Fatal(err)
			}
			workload.WriteMany(t, intact, fmt.Sprintf("%d-last", i), 50, want)
			if err := errors.Join(damaged.Stop(), intact.Stop(), d.damage(group)); err != nil {
				t.Fatal(err)
			}

			c.Start(damaged)
			c.Start(away)
			for _, n := range c.Running() {
				harness.Eventually(t, 30*time.Second, n.ID+" answering", func() error {
					_, err := harness.GetCluster(t.Context(), n.Base)
					return err
				})
			}
			for until := time.Now().Add(3 * time.Second); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
				for _, n := range c.Running() {
					if harness.Ready(n) == nil && workload.CompareCounts(n, want) != nil && harness.Ready(n) == nil {
						t.Fatalf("%s is ready: %v", n.ID, workload.CompareCounts(n, want))
					}
				}
			}
			c.Start(intact)
			c.WaitReady(c.Nodes...)
			workload.Verify(t, c.Nodes, want, 60, "")
		})
		if !passed {
			return
		}
	}
}

// flipInLog flips one bit in the last frame of a group's log that has a write: in a user's ID, or in
// the frame's header. raft-wal's files have a header of 32 bytes, and then frames: a type, three zeros,
// the length, and as many bytes, filled up to a multiple of 8.
func flipInLog(dir string, header bool) error {
	const entry, commit = 1, 3
	path := harness.LastFile(dir, "wal", "0*.wal")
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	flip := 0
	for at := 32; at+8 <= len(data) && data[at] != 0; {
		size := int(binary.LittleEndian.Uint32(data[at+4:]))
		if data[at] == commit {
			size = 0 // a checksum takes its place
		}
		if id := bytes.Index(data[at+8:at+8+size], []byte("-last-")); data[at] == entry && id >= 0 {
			flip = at
			if !header {
				flip = at + 8 + id
			}
		}
		at += 8 + (size+7)/8*8
	}
	if flip == 0 {
		return fmt.Errorf("no entry in %s has a write", path)
	}
	data[flip] ^= 4
	return os.WriteFile(path, data, 0o600)
}
