package snapstore

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/disk"
)

// A snapshot has dirtyBytes and one write at most that are not written out, and is synced at its end.
func TestSnapshotIsWrittenOutAsItGrows(t *testing.T) {
	store, err := Open(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	const writeMax = 64 << 10
	syncs, out := 0, int64(0)
	store.sync = func(f *os.File) error { syncs++; return disk.Fdatasync(f) }
	store.writeOut = func(f *os.File) error {
		size, err := f.Seek(0, io.SeekCurrent)
		if more := size - out; err != nil || more < dirtyBytes || more > dirtyBytes+writeMax {
			t.Errorf("after %d bytes, %d more are written out: %v", out, more, err)
		}
		out = size
		return disk.WriteOut(f)
	}
	sink := createSnapshot(t, store)
	want := make([]byte, 5*dirtyBytes+dirtyBytes/2)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	for rest := want; len(rest) > 0; {
		size := min(rand.IntN(writeMax), len(rest))
		if n, err := sink.Write(rest[:size]); n != size || err != nil {
			t.Fatalf("Write of %d bytes: %d, %v", size, n, err)
		}
		rest = rest[size:]
	}
	for range 2 { // Raft closes it once more
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if syncs != 2 || out < 5*dirtyBytes {
		t.Errorf("%d bytes are written out; %d syncs, want that of the state and that of meta.json", out, syncs)
	}
	_, reader, err := store.Open(sink.ID())
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	got, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("the snapshot has other bytes than were written")
	}
}

// A write that fails on its way to the disk fails the snapshot: nothing of it is kept.
func TestSnapshotThatCannotBeWrittenOut(t *testing.T) {
	dir := t.TempDir()
	store, err := Open(dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	broken := errors.New("the disk is broken")
	store.writeOut = func(*os.File) error { return broken }
	sink := createSnapshot(t, store)
	if n, err := sink.Write(make([]byte, 3*dirtyBytes)); n != 3*dirtyBytes || !errors.Is(err, broken) {
		t.Errorf("Write: %d, %v, want all and %q", n, err, broken)
	}
	if err := sink.Cancel(); err != nil {
		t.Error(err)
	}
	requireNoFiles(t, filepath.Join(dir, "snapshots"))
}

func TestSnapshotThatCannotBeEnded(t *testing.T) {
	dir := t.TempDir()
	store, err := Open(dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	sink, full := createSnapshot(t, store), errors.New("the disk is full")
	store.sync = func(*os.File) error { return full }
	if err := sink.Close(); !errors.Is(err, full) || store.Covered() != 0 {
		t.Errorf("%v, want %q; the store covers %d", err, full, store.Covered())
	}
	requireNoFiles(t, filepath.Join(dir, "snapshots"))
}

func TestAChangedStateIsRefused(t *testing.T) {
	dir := t.TempDir()
	// Raft's file store wrote this snapshot, with only a CRC64, as the first releases did.
	if err := os.CopyFS(dir, os.DirFS("testdata/crc64")); err != nil {
		t.Fatal(err)
	}
	store, err := Open(dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	sink := createSnapshot(t, store)
	_, err = sink.Write([]byte("state"))
	if err := errors.Join(err, sink.Close()); err != nil {
		t.Fatal(err)
	}
	for checksum, id := range map[string]string{"CRC64": "1-1-1799176076151", "CRC32C": sink.ID()} {
		meta, reader, err := store.Open(id)
		if err != nil {
			t.Fatalf("%s: %v", checksum, err)
		}
		if data, err := io.ReadAll(reader); errors.Join(err, reader.Close()) != nil || string(data) != "state" || meta.Size != 5 {
			t.Errorf("%s: %q of %d bytes, %v", checksum, data, meta.Size, err)
		}
		if err := os.WriteFile(filepath.Join(store.dir, id, stateFile), []byte("stAte"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := store.Open(id); err == nil {
			t.Errorf("%s: a damaged snapshot is opened", checksum)
		}
	}
}

// What a process that was killed had begun is gone after the next start, and what it had
// finished is not.
func TestUnfinishedSnapshotsAreRemoved(t *testing.T) {
	dir := t.TempDir()
	open := func() *Store {
		store, err := Open(dir, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		return store
	}
	killed := createSnapshot(t, open())
	if _, err := killed.Write(make([]byte, dirtyBytes)); err != nil {
		t.Fatal(err)
	}
	finished := createSnapshot(t, open())
	if err := finished.Close(); err != nil {
		t.Fatal(err)
	}
	list, err := open().List()
	if err != nil {
		t.Fatal(err)
	}
	if len(list) != 1 || list[0].ID != finished.ID() {
		t.Errorf("the store has %v, want %s alone", list, finished.ID())
	}
	// The files of the first one are gone under it: it fails, and leaves nothing.
	if err := killed.Close(); err == nil {
		t.Error("a snapshot was finished whose files are gone")
	}
	if err := os.RemoveAll(filepath.Join(dir, "snapshots", finished.ID())); err != nil {
		t.Fatal(err)
	}
	requireNoFiles(t, filepath.Join(dir, "snapshots"))
}

func requireNoFiles(t *testing.T, dir string) {
	t.Helper()
	left, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if len(left) != 0 {
		t.Errorf("%v is left in %s", left, dir)
	}
}

// snapshotIndex is that of the snapshot created last: their names have it.
var snapshotIndex uint64

func createSnapshot(t *testing.T, store raft.SnapshotStore) raft.SnapshotSink {
	t.Helper()
	_, streams := raft.NewInmemTransport("")
	snapshotIndex++
	sink, err := store.Create(raft.SnapshotVersionMax, snapshotIndex, 3, raft.Configuration{}, 1, streams)
	if err != nil {
		t.Fatal(err)
	}
	return sink
}

// The first of three finished snapshots is deleted, but its readers can read on.
func TestOldSnapshotsGo(t *testing.T) {
	dir := t.TempDir()
	store, err := Open(dir, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	data := make([]byte, 12<<20) // large enough to be deleted piece by piece
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	var ids []string
	finish := func() {
		sink := createSnapshot(t, store)
		if _, err := sink.Write(data); err != nil {
			t.Fatal(err)
		}
		if err := sink.Close(); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, sink.ID())
		time.Sleep(2 * time.Millisecond) // an ID has the time in milliseconds, by which they are sorted
	}
	requireLast := func() {
		t.Helper()
		list, err := store.List()
		if err != nil {
			t.Fatal(err)
		}
		if len(list) != 2 || list[0].ID != ids[len(ids)-1] || list[1].ID != ids[len(ids)-2] {
			t.Errorf("the store has %v, want the last two of %v", list, ids)
		}
	}
	finish()
	finish()
	_, reader, err := store.Open(ids[0])
	if err != nil {
		t.Fatal(err)
	}
	finish()
	requireLast()
	if got, err := io.ReadAll(reader); err != nil || !bytes.Equal(got, data) {
		t.Errorf("who reads a snapshot that is deleted gets %d bytes of %d (%v)", len(got), len(data), err)
	}
	for range 2 {
		_ = reader.Close()
	}
	finish()
	requireLast()
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	requireNoFiles(t, filepath.Join(dir, disk.RetiredDir))
}

// A purge ends the readers of older snapshots, whether it retires those or they were retired before, and no others.
func TestPurgeEndsTheReadersOfOldSnapshots(t *testing.T) {
	store, err := Open(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	var readers []io.Reader
	for range 3 {
		sink := createSnapshot(t, store)
		_, err := sink.Write([]byte("state"))
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}
		_, reader, err := store.Open(sink.ID())
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		readers = append(readers, reader)
	}
	if err := store.RetireBefore(store.Covered()); err != nil {
		t.Fatal(err)
	}
	for i, want := range []error{ErrPurged, ErrPurged, nil} {
		if data, err := io.ReadAll(readers[i]); err != want || (string(data) == "state") != (want == nil) {
			t.Errorf("snapshot %d: %q, %v; want %v", i, data, err, want)
		}
	}
}

func TestASnapshotLeavesWhatIsKeptFree(t *testing.T) {
	store, err := Open(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	for kept, want := range map[int64]error{0: nil, 1 << 62: syscall.ENOSPC} {
		store.KeptFree = func() int64 { return kept }
		sink := createSnapshot(t, store)
		if _, err := sink.Write(make([]byte, dirtyBytes)); !errors.Is(err, want) {
			t.Errorf("with %d bytes kept free: %v, want %v", kept, err, want)
		}
		if err := sink.Cancel(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTheOlderSnapshotIsRetiredWhileItIsRead(t *testing.T) {
	store, err := Open(t.TempDir(), hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	var ids []string
	for index := range uint64(2) {
		sink, err := store.Create(raft.SnapshotVersionMax, 10+index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := sink.Write([]byte("state")); errors.Join(err, sink.Close()) != nil {
			t.Fatal(err)
		}
		ids = append(ids, sink.ID())
	}
	_, older, err := store.Open(ids[0])
	if err := errors.Join(err, store.RetireOlder(), store.RetireOlder()); err != nil {
		t.Fatal(err)
	}
	defer older.Close()
	list, _ := store.List()
	if read, err := io.ReadAll(older); err != nil || string(read) != "state" || len(list) != 1 || list[0].ID != ids[1] {
		t.Errorf("the reader gets %q, %v; the store has %v", read, err, list)
	}
}
