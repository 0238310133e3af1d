package snapstore

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// syncBytes is how much of a snapshot is written between two syncs, rounded up to whole writes. Raft's
// own store syncs once, at the end, and the log on the same disk waits until that is done.
const syncBytes = 4 << 20

// Create implements [raft.SnapshotStore].
func (s *Store) Create(version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, streams raft.Transport,
) (raft.SnapshotSink, error) {
	sink, err := s.files.Create(version, index, term, configuration, configurationIndex, streams)
	if err != nil {
		return nil, err
	}
	// Raft does not give out its descriptor, but a sync through any descriptor covers the whole file.
	file, err := os.OpenFile(filepath.Join(s.unfinished(sink.ID()), stateFile), os.O_WRONLY, 0)
	if err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return &snapshotSink{SnapshotSink: sink, store: s, file: file, index: index}, nil
}

// snapshotSink is a snapshot being written.
type snapshotSink struct {
	raft.SnapshotSink

	store    *Store
	file     *os.File // a second descriptor of the sink's file
	index    uint64
	unsynced int
	closed   bool
}

func (s *snapshotSink) Write(p []byte) (n int, err error) {
	n, err = s.SnapshotSink.Write(p)
	s.unsynced += n
	if s.unsynced >= syncBytes && err == nil {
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
	if err := s.end(s.SnapshotSink.Close); err != nil {
		return err
	}
	s.store.covered.Store(max(s.store.covered.Load(), s.index)) // one is written at a time
	return errors.Join(s.store.sealMeta(s.ID()), s.store.retire())
}

// Cancel removes what was written. After Close it does nothing.
func (s *snapshotSink) Cancel() error { return s.end(s.SnapshotSink.Cancel) }

// end closes or cancels Raft's sink. If that fails, as on a full disk, the sink may leave its files, and keep the state's
// open. No purge would find them.
func (s *snapshotSink) end(how func() error) error {
	defer func() { _ = s.file.Close() }() // nothing is written through it
	err := how()
	if err == nil {
		return nil
	}
	if _, placed := os.Stat(filepath.Join(s.store.dir, s.ID())); errors.Is(placed, os.ErrNotExist) {
		err = errors.Join(err, s.file.Truncate(0), os.RemoveAll(s.store.unfinished(s.ID())))
	}
	return err
}
