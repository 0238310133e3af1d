package fsm_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"headcount/fsm"
	"headcount/internal/upload"
)

// splitShard is a shard with lists that has given some of its users to a child.
func splitShard(t testing.TB) *shard {
	s := listShard(t)
	s.split(shardConfig.Shard + 1)
	return s
}

// permanentShard has permanent memberships, and a tick with a note.
func permanentShard(t testing.TB) *shard {
	s := newShard(t)
	s.write(noon, put("ann", "RU", noon+minute), put("ann", "optout", fsm.Never), put("bob", "RU", fsm.Never))
	s.tick(noon, noon)
	s.propose(tickNote{noon, "a note"})
	return s
}

// orderedShard adds the order values of an addition and of a removal.
func orderedShard(t testing.TB) *shard {
	s := permanentShard(t)
	s.write(noon, at(7, put("cid", "RU", noon+day)), at(9, remove("dot", "RU")))
	return s
}

// uploadShard adds an open upload with a draft, a later removal and a later erasure, and a permanent suppression.
func uploadShard(t testing.TB) *shard {
	const id = upload.ID(3)
	s := orderedShard(t)
	s.write(noon, beginUpload(id, 1), addTarget(id, "RU"), within(id, put("fay", "RU", noon+day)))
	s.write(noon, remove("bob", "RU"), suppress("eve", fsm.Never))
	return s
}

// guardedShard adds protected segments, and an erasure that has ended an opt-out.
func guardedShard(t testing.TB) *shard {
	s := uploadShard(t)
	s.guard()
	s.write(noon, erase("ann"))
	return s
}

// keptShards returns the state that each snapshot in testdata holds. There is one of each format, and those of child and of
// format 8 come from a prepared split. Never write these files anew: add one for a new format, from the release that brings it.
func keptShards(t testing.TB) map[string]*shard {
	child, _ := preparedChild(t)
	return map[string]*shard{
		"snapshot.v5": busyShard(t), "snapshot.v6": listShard(t), "snapshot.v7": splitShard(t), "snapshot.v8": child,
		"snapshot.v9": listShard(t), "child.v9": child, "snapshot.v10": permanentShard(t), "snapshot.v11": orderedShard(t),
		"snapshot.v12": uploadShard(t), "snapshot.v13": guardedShard(t),
	}
}

func keptSnapshot(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// A program that was upgraded restores what its predecessors wrote.
func TestRestoreOfKeptSnapshot(t *testing.T) {
	for name, s := range keptShards(t) {
		data := keptSnapshot(t, name)
		if format := splitFrames(data)[0].payload[0]; filepath.Ext(name) != fmt.Sprint(".v", format) {
			t.Errorf("%s has format %d", name, format)
		}
		restored := newReplica(shardConfig)
		if err := restore(restored.Machine, data); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, want := restored.Stats().Digest, s.Stats().Digest; got != want {
			t.Errorf("%s has the digest %016x, want %016x", name, got, want)
		}
		wantSame(t, restored.Machine, s.restored(shardConfig.Shard).Machine) // loaded order values take more memory than written ones
	}
}

func TestKeptSnapshotWithAnyByteChangedOrCutOffIsRefused(t *testing.T) {
	t.Parallel()
	target := newReplica(shardConfig)
	for name := range keptShards(t) {
		data := keptSnapshot(t, name)
		for i := range data {
			changed := slices.Clone(data)
			changed[i] ^= 1
			if err := restore(target.Machine, changed); !errors.Is(err, fsm.ErrSnapshot) {
				t.Fatalf("%s with byte %d changed: %v, want ErrSnapshot", name, i, err)
			}
			if err := restore(target.Machine, data[:i]); !errors.Is(err, fsm.ErrSnapshot) {
				t.Fatalf("the first %d bytes of %s: %v, want ErrSnapshot", i, name, err)
			}
		}
	}
}
