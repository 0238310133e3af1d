package logstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
)

// walSegmentBytes is the size of a segment file, which is allocated and freed as a whole. It is a few
// times smaller than what a group keeps of its log (raft.trailing_bytes), and far larger than an entry.
const walSegmentBytes = 16 << 20

// walLog is a group's log in hashicorp/raft-wal: append-only segment files. An append takes one sync,
// where a commit in bbolt takes two and rewrites pages.
//
// An append that fails or cannot be synced returns an error, which ends the process. If raft-wal cannot
// begin the next segment it only logs that, and the next append finds its segment sealed: see [firstFailure].
type walLog struct {
	*wal.WAL
	meta  segmentMeta
	files segmentFiler

	mu sync.Mutex // held by appends and truncations: StoreLogs checks the end, then appends
}

// firstFailure is why a segment could not be listed or created, for example on a full disk.
type firstFailure struct{ err atomic.Pointer[error] }

// note records err if it is the first failure, and returns err.
func (f *firstFailure) note(err error) error {
	if err != nil {
		f.err.CompareAndSwap(nil, new(fmt.Errorf("changing the log's segment files: %w", err)))
	}
	return err
}

// explain returns the first failure in place of a later error, which only follows from it.
func (f *firstFailure) explain(err error) error {
	if first := f.err.Load(); err != nil && first != nil {
		return *first
	}
	return err
}

type walOptions struct {
	dir          string
	segmentBytes int
	control      *control
	covered      uint64   // an intact snapshot has the entries up to here, so the log may lose them
	journal      *Journal // may be nil
	logger       hclog.Logger
}

// metaPath is the file where raft-wal notes which segments there are.
func (o walOptions) metaPath() string { return filepath.Join(o.dir, metadb.FileName) }

func openWAL(o walOptions) (*walLog, error) {
	o.logger = o.logger.Named("wal")
	files := newSegmentFiler(o.dir, o.journal, o.logger)
	w := &walLog{meta: segmentMeta{files: files, options: o, failure: files.failure}, files: files}
	var err error
	w.WAL, err = wal.Open(o.dir,
		wal.WithLogger(o.logger),
		wal.WithSegmentSize(o.segmentBytes),
		wal.WithSegmentFiler(files),
		wal.WithMetaStore(&w.meta),
	)
	if err != nil {
		return nil, errors.Join(err, w.meta.Close())
	}
	return w, nil
}

func (w *walLog) close() (err error) {
	if o := w.meta.options; o.journal != nil {
		err = o.journal.release(o.dir)
	}
	err = errors.Join(err, w.WAL.Close(), w.meta.Close())
	w.files.deleting.Close()
	return err
}

// StoreLogs implements [raft.LogStore]. Entries that leave a gap come after a snapshot from the leader.
// Raft empties the log when it installs one, unless the process ends first. The snapshot covers
// everything before the gap, so that is deleted here.
func (w *walLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	last, err := w.LastIndex()
	if err != nil {
		return err
	}
	if last > 0 && logs[0].Index > last+1 {
		if err := w.empty(last); err != nil {
			return fmt.Errorf("emptying the log before a gap: %w", err)
		}
	}
	return w.files.failure.explain(w.WAL.StoreLogs(logs))
}

// GetLog implements [raft.LogStore]. raft-wal still finds entries that were cut off the
// front, as long as their segment is the last one.
func (w *walLog) GetLog(index uint64, l *raft.Log) error {
	first, err := w.FirstIndex()
	if err != nil {
		return err
	}
	if index < first {
		return raft.ErrLogNotFound
	}
	return w.WAL.GetLog(index, l)
}

func (w *walLog) empty(last uint64) error {
	first, err := w.FirstIndex()
	if err != nil {
		return err
	}
	return w.files.failure.explain(w.WAL.DeleteRange(first, last))
}

// DeleteRange implements [raft.LogStore]. The range is at an end of the log.
func (w *walLog) DeleteRange(low, high uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.files.failure.explain(w.WAL.DeleteRange(low, high))
}
