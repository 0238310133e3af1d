package raftgroup

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/disk"
)

// snapshotsRetained is how many snapshots a group keeps: the last, and the one before it.
const snapshotsRetained = 2

// snapshotSyncBytes is how much of a snapshot is written between two syncs, rounded up to whole
// writes.
const snapshotSyncBytes = 4 << 20

// snapshotStore is Raft's file store, but for three things. A snapshot, taken or received, is
// synced as it is written: Raft's own store syncs it once, at its end, and the log on the same disk
// waits meanwhile. For the same reason old snapshots are deleted slowly, see [disk.Deleter]. And what a
// process that ended left unfinished is removed.
type snapshotStore struct {
	*raft.FileSnapshotStore

	dir      string // of the store's files
	retired  string // where those are that are being deleted
	sync     func(*os.File) error
	deleting *disk.Deleter
	logger   hclog.Logger

	damaged []string      // IDs of those that are newer than the intact one
	newest  atomic.Uint64 // the highest index of a finished one

	mu      sync.Mutex
	readers map[string]int // by the snapshot's ID
	intact  *openSnapshot  // the newest, when the group is opened; nil once Raft has it
}

// openSnapshot is a snapshot that was read as a whole and matches its checksum.
type openSnapshot struct {
	meta *raft.SnapshotMeta
	data io.ReadCloser
}

// Raft's names.
const (
	snapshotStateFile  = "state.bin"
	snapshotMetaFile   = "meta.json"
	unfinishedSnapshot = ".tmp"
)

// openSnapshotStore opens a group's store and removes the snapshots that an earlier
// process did not finish.
func openSnapshotStore(dir string, logger hclog.Logger) (*snapshotStore, error) {
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, snapshotsRetained+1, logger) // one more is for us to delete
	if err != nil {
		return nil, err
	}
	s := &snapshotStore{
		FileSnapshotStore: files, dir: filepath.Join(dir, disk.SnapshotsDir), retired: filepath.Join(dir, disk.RetiredDir),
		sync: disk.Fdatasync, deleting: disk.NewDeleter(), logger: logger, readers: map[string]int{},
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDir() && strings.HasSuffix(e.Name(), unfinishedSnapshot) {
			if err := os.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
				return nil, err
			}
		}
	}
	left, err := os.ReadDir(s.retired)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, e := range left {
		if e.Name() != disk.ControlFile {
			s.remove(filepath.Join(s.retired, e.Name()))
		}
	}
	return s, errors.Join(s.retire(), s.findIntact())
}

// unfinished is the directory of a snapshot until it is finished.
func (s *snapshotStore) unfinished(id string) string {
	return filepath.Join(s.dir, id+unfinishedSnapshot)
}

// Create begins a snapshot.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, streams raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, streams)
	if err != nil {
		return nil, err
	}
	// Raft keeps its descriptor to itself, but a sync is the file's, through whichever.
	file, err := os.OpenFile(filepath.Join(s.unfinished(sink.ID()), snapshotStateFile), os.O_WRONLY, 0)
	if err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &snapshotSink{SnapshotSink: sink, store: s, file: file, index: index}, nil
}

// Open implements [raft.SnapshotStore].
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.reads(id, 1) // before the file is open: see retire
	done := sync.OnceFunc(func() { s.reads(id, -1) })
	if intact := s.takeIntact(id); intact != nil {
		return intact.meta, snapshotReader{intact.data, done}, nil
	}
	meta, data, err := s.FileSnapshotStore.Open(id) // reads it as a whole, too
	if err != nil {
		done()
		return nil, nil, err
	}
	return meta, snapshotReader{data, done}, nil
}

func (s *snapshotStore) reads(id string, more int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers[id] += more; s.readers[id] == 0 {
		delete(s.readers, id)
	}
}

type snapshotReader struct {
	io.ReadCloser

	done func()
}

func (r snapshotReader) Close() error {
	defer r.done()
	return r.ReadCloser.Close()
}

// retire moves the snapshots beyond the last ones out of the store, and deletes them in the
// background.
func (s *snapshotStore) retire() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.List()
	if err != nil {
		return err
	}
	for _, old := range all[min(snapshotsRetained, len(all)):] {
		dir := filepath.Join(s.retired, old.ID)
		if err := errors.Join(os.MkdirAll(s.retired, 0o755), os.Rename(filepath.Join(s.dir, old.ID), dir)); err != nil {
			return err
		}
		if s.readers[old.ID] > 0 {
			_ = os.RemoveAll(dir) // not truncated: its readers have the file open
			continue
		}
		s.remove(dir)
	}
	return nil
}

// remove deletes a retired snapshot. What is left when the process ends, the next one deletes.
func (s *snapshotStore) remove(dir string) {
	s.deleting.Add(filepath.Join(dir, snapshotStateFile), func() { _ = os.RemoveAll(dir) })
}

// Close finishes the deletions. Nothing may be written any more.
func (s *snapshotStore) Close() error {
	s.deleting.Close()
	if intact := s.takeIntact(""); intact != nil {
		return intact.data.Close()
	}
	return nil
}

// snapshotSink is a snapshot being written.
type snapshotSink struct {
	raft.SnapshotSink

	store    *snapshotStore
	file     *os.File // a second descriptor of the sink's file
	index    uint64
	unsynced int
	closed   bool
}

func (s *snapshotSink) Write(p []byte) (n int, err error) {
	n, err = s.SnapshotSink.Write(p)
	s.unsynced += n
	if s.unsynced >= snapshotSyncBytes && err == nil {
		err = s.store.sync(s.file)
		s.unsynced = 0
	}
	return n, err
}

// Close syncs the rest, and makes the snapshot the newest. It may be called again.
func (s *snapshotSink) Close() error {
	if s.closed {
		return nil
	}
	s.closed = true
	_ = s.file.Close() // nothing is written through it
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	s.store.newest.Store(max(s.store.newest.Load(), s.index)) // one is written at a time
	return errors.Join(s.store.sealMeta(s.ID()), s.store.retire())
}

// Cancel removes what was written. After Close it does nothing.
func (s *snapshotSink) Cancel() error {
	_ = s.file.Close()
	if err := s.SnapshotSink.Cancel(); err != nil {
		// Raft's sink writes what it has before it removes it, and where that fails, on a full
		// disk say, leaves everything.
		return errors.Join(err, os.RemoveAll(s.store.unfinished(s.ID())))
	}
	return nil
}
