package systemtest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/workload"
)

// newestSnapshot returns the directory of a node's last finished snapshot of shard 0, and its index; "" if it has none.
func newestSnapshot(n *harness.Node) (dir string, newest uint64) {
	all, _ := filepath.Glob(filepath.Join(n.Data, "groups", "shard-0", "snapshots", "*[0-9]")) // the pattern is valid
	for _, path := range all {
		var term, index uint64
		if _, err := fmt.Sscanf(filepath.Base(path), "%d-%d-", &term, &index); err == nil && index > newest {
			dir, newest = path, index
		}
	}
	return dir, newest
}

// outrun writes until some nodes have taken two more snapshots, so that a replica which has not followed needs one.
func outrun(t *testing.T, write func(prefix string), nodes ...*harness.Node) {
	t.Helper()
	for _, n := range slices.Concat(nodes, nodes) {
		_, before := newestSnapshot(n)
		harness.Eventually(t, time.Minute, "a snapshot on "+n.ID, func() error {
			write(fmt.Sprint("outrun", time.Now().UnixNano()))
			if _, index := newestSnapshot(n); index == before {
				return errors.New("no new one")
			}
			return nil
		})
	}
}

// Halfway through an upgrade under load, a replica heals from a snapshot of the other program, in each direction.
func TestUpgradeHealsInBothDirections(t *testing.T) {
	old := lastRelease.program(t)
	harness.ParallelHeavy(t)
	c := startReleased(t, old, harness.Settings{Shards: 1, LogLevel: "debug"})
	options, more := workload.Usual(t), workload.Model{}
	options.PerSecond, options.Writes = 500, 20_000
	load := workload.Start(t, harness.Bases(c.Nodes), options)
	restart := func(n *harness.Node, program string, damage func() error) {
		t.Helper()
		if err := errors.Join(n.Stop(), damage()); err != nil {
			t.Fatal(err)
		}
		n.Program = program
		c.Start(n)
		c.WaitReady(n)
	}
	heal := func(n *harness.Node) {
		t.Helper()
		others := slices.DeleteFunc(slices.Clone(c.Nodes), func(other *harness.Node) bool { return other == n })
		outrun(t, func(prefix string) { workload.WriteMany(t, n, prefix, 1000, more) }, others...)
		restart(n, n.Program, func() error {
			return errors.Join(os.RemoveAll(filepath.Join(n.Data, "groups", "shard-0")), os.Truncate(n.Log, 0))
		})
		harness.Eventually(t, time.Minute, "a vote for "+n.ID, func() error { return isVoter(t, n) })
		wantInstalled(t, n, 1)
	}
	upgrade := func(n *harness.Node) { restart(n, harness.Program, func() error { return nil }) }

	upgrade(c.Nodes[0])
	heal(c.Nodes[0])
	upgrade(c.Nodes[1])
	heal(c.Nodes[2])
	upgrade(c.Nodes[2])

	want := load.Finish().Model
	maps.Copy(want, more)
	workload.Verify(t, c.Nodes, want, 60, "")
	c.Kill(c.Nodes...)
	c.StartAll()
	c.WaitReady(c.Nodes...)
	workload.Verify(t, c.Nodes, want, 60, "")
}

// isVoter fails unless a node follows or leads shard 0.
func isVoter(t *testing.T, n *harness.Node) error {
	view, err := harness.GetCluster(t.Context(), n.Base)
	if err != nil {
		return err
	}
	if replica, _ := view.Own(0); replica.Role != "follower" && replica.Role != "leader" {
		return fmt.Errorf("its role is %q", replica.Role)
	}
	return nil
}

// The file of a snapshot matches its checksum, and its content is refused only after the replica has freed its own state.
// The replica heals, and its node never shows a wrong count.
func TestReplicaHealsAfterASnapshotThatIsRefusedLate(t *testing.T) {
	harness.ParallelHeavy(t)
	c := harness.StartCluster(t, harness.Settings{Shards: 1, Raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}})
	away, others, want := c.Nodes[2], c.Nodes[:2], workload.Model{}
	// One entry that makes a snapshot due. It has the same users each time, or the snapshot's size would put off the next.
	write := func(string) { workload.WriteMany(t, others[0], strings.Repeat("x", 100), 1000, want) }
	outrun(t, write, c.Nodes...)
	c.Kill(away)
	outrun(t, write, others...)
	for range 80 { // more than the entries that are kept behind a snapshot
		workload.WriteMany(t, others[0], fmt.Sprint("last", len(want)), 10, want)
	}
	outrun(t, write, others...)
	// None is due after one that has every entry.
	harness.Eventually(t, time.Minute, "snapshots that have every entry", func() error {
		write("")
		return harness.Poll(3*time.Second, harness.PollEvery, func() error {
			last := max(indexes(t, others[0])[0], indexes(t, others[1])[0])
			for _, n := range others {
				if _, index := newestSnapshot(n); index < last {
					return fmt.Errorf("that of %s ends at %d of %d", n.ID, index, last)
				}
			}
			return nil
		})
	})
	for _, n := range others {
		dir, _ := newestSnapshot(n)
		cutSnapshot(t, dir)
	}

	c.Start(away)
	harness.Eventually(t, time.Minute, "the replica being set aside", func() error {
		if harness.Ready(away) == nil && workload.CompareCounts(away, want) != nil && harness.Ready(away) == nil {
			t.Fatal(workload.CompareCounts(away, want))
		}
		_, err := os.Stat(filepath.Join(away.Data, "groups", "damaged-shard-0"))
		return err
	})
	outrun(t, write, others...)
	c.WaitReady(away)
	workload.Verify(t, c.Nodes, want, 60, "")
}

// cutSnapshot takes the last byte from a snapshot, and gives it the checksum of the rest.
func cutSnapshot(t *testing.T, dir string) {
	t.Helper()
	state, err := os.ReadFile(filepath.Join(dir, "state.bin"))
	text, metaErr := os.ReadFile(filepath.Join(dir, "meta.json"))
	var meta map[string]any
	if err := errors.Join(err, metaErr, json.NewDecoder(bytes.NewReader(text)).Decode(&meta)); err != nil {
		t.Fatal(err)
	}
	state = state[:len(state)-1]
	meta["Size"], meta["CRC32C"] = len(state), binary.BigEndian.AppendUint32(nil, crc32.Checksum(state, crc32.MakeTable(crc32.Castagnoli)))
	text, err = json.Marshal(meta)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "state.bin"), state, 0o600), os.WriteFile(filepath.Join(dir, "meta.json"), text, 0o600)); err != nil {
		t.Fatal(err)
	}
}
