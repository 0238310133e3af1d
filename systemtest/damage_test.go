package systemtest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// damages are what disks do to the files of a shard, in the directory of its group.
var damages = []struct {
	name   string
	damage func(dir string) error
}{
	{"a flipped bit in an entry", func(dir string) error { return flipInLog(dir, false) }},
	{"a flipped bit in the frame of an entry", func(dir string) error { return flipInLog(dir, true) }},
	{"an empty log segment", func(dir string) error { return os.Truncate(last(dir, "wal", "0*.wal"), 0) }},
	{"an empty log.db", func(dir string) error { return os.Truncate(filepath.Join(dir, "log.db"), 0) }},
	{"a flipped bit in the newest snapshot", func(dir string) error {
		path := last(dir, "snapshots", "*", "state.bin")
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
	parallelLight(t)
	c := startCluster(t, settings{shards: 1, raft: map[string]string{"snapshot_bytes": "64KiB", "trailing_bytes": "64KiB"}})
	defer func() { c.t = t }() // for the cluster's end
	intact, damaged, away := c.nodes[0], c.nodes[1], c.nodes[2]
	group := filepath.Join(damaged.data, "groups", "shard-0")
	want := model{}
	for i, d := range damages {
		passed := t.Run(d.name, func(t *testing.T) {
			c.t = t
			for round := 0; round == 0 || last(group, "snapshots", "*", "state.bin") == ""; round++ {
				writeMany(t, intact, fmt.Sprintf("%d-%d", i, round), 2000, want)
			}
			if err := away.stop(); err != nil {
				t.Fatal(err)
			}
			writeMany(t, intact, fmt.Sprintf("%d-last", i), 50, want)
			if err := errors.Join(damaged.stop(), intact.stop(), d.damage(group)); err != nil {
				t.Fatal(err)
			}

			c.start(damaged)
			c.start(away)
			for _, n := range c.running() {
				eventually(t, 30*time.Second, n.id+" answering", func() error {
					_, err := getCluster(t.Context(), n.base)
					return err
				})
			}
			for until := time.Now().Add(3 * time.Second); time.Now().Before(until); time.Sleep(50 * time.Millisecond) {
				for _, n := range c.running() {
					if ready(n) == nil && compareCounts(n, want) != nil && ready(n) == nil {
						t.Fatalf("%s is ready: %v", n.id, compareCounts(n, want))
					}
				}
			}
			c.start(intact)
			c.waitReady(c.nodes...)
			verify(t, c.nodes, want, 60, "")
		})
		if !passed {
			return
		}
	}
}

// writeMany adds users to a segment by one request, which may be repeated.
func writeMany(t *testing.T, n *node, prefix string, users int, want model) {
	t.Helper()
	var body bytes.Buffer
	expiry := time.Now().Add(time.Hour).Unix()
	for i := range users {
		r := record{membership{fmt.Sprintf("%s-%d", prefix, i), segments[0]}, expiry}
		fmt.Fprintf(&body, "{\"ID\":%q,\"segment\":%q,\"expiredSegment\":%d}\n", r.id, r.segment, expiry)
		want.write(r)
	}
	eventually(t, 20*time.Second, "writes to "+n.id, func() error {
		got, err := send(context.Background(), request{method: http.MethodPost, url: n.base + "/users", contentType: "application/x-ndjson", body: body.Bytes()})
		if err == nil && got.status >= 300 {
			err = errors.New(got.String())
		}
		return err
	})
}

// last returns the last file that matches a pattern, "" if none does.
func last(pattern ...string) string {
	found, err := filepath.Glob(filepath.Join(pattern...))
	if err != nil || len(found) == 0 {
		return ""
	}
	return slices.Max(found)
}

// flipInLog flips one bit in the last frame of a group's log that has a write: in a user's ID, or in
// the frame's header. raft-wal's files have a header of 32 bytes, and then frames: a type, three zeros,
// the length, and as many bytes, filled up to a multiple of 8.
func flipInLog(dir string, header bool) error {
	const entry, commit = 1, 3
	path := last(dir, "wal", "0*.wal")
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
