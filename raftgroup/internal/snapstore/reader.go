package snapstore

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// ErrPurged says that a purge has deleted the snapshot that was being read. There is a newer one.
var ErrPurged = errors.New("a purge has replaced the snapshot with a newer one")

// reader is a snapshot that is open. Raft keeps one open for as long as it waits for a follower.
type reader struct {
	store  *Store
	id     string
	data   io.ReadCloser // nil while it is being opened; set under the store's lock
	purged atomic.Bool
}

// Open implements [raft.SnapshotStore].
func (s *Store) Open(id string) (meta *raft.SnapshotMeta, _ io.ReadCloser, err error) {
	r := &reader{store: s, id: id}
	s.mu.Lock()
	s.readers = append(s.readers, r) // before the file is open, so that it is not truncated
	s.mu.Unlock()

	var data io.ReadCloser
	if intact := s.takeIntact(id); intact != nil {
		meta, data = intact.meta, intact.data
	} else {
		meta, data, err = s.openState(id, true)
	}
	s.mu.Lock()
	r.data = data
	s.mu.Unlock()
	if r.purged.Load() {
		err = ErrPurged
	}
	if err != nil {
		_ = r.Close() // it was only read
		return nil, nil, err
	}
	return meta, r, nil
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.data.Read(p)
	if r.purged.Load() {
		return 0, ErrPurged
	}
	return n, err
}

func (r *reader) Close() error {
	s := r.store
	s.mu.Lock()
	s.readers = slices.DeleteFunc(s.readers, func(other *reader) bool { return other == r })
	s.mu.Unlock()
	if r.data == nil {
		return nil
	}
	return r.data.Close()
}

// isRead reports whether somebody needs the content of a snapshot. The caller holds mu.
func (s *Store) isRead(id string) bool {
	return slices.ContainsFunc(s.readers, func(r *reader) bool { return r.id == id && !r.purged.Load() })
}

// endReadersBefore closes the snapshots that lack the entry at an index, including those that were retired earlier. The
// caller holds mu.
func (s *Store) endReadersBefore(index uint64) {
	for _, r := range s.readers {
		if indexInID(r.id) < index && !r.purged.Swap(true) && r.data != nil {
			_ = r.data.Close() // a file may be closed during a read, and again
		}
	}
}
