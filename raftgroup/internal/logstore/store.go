package logstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"headcount/internal/failpoint"
	"headcount/internal/metric"
	"headcount/raftgroup/internal/disk"
)

// Store is a group's [raft.LogStore] and [raft.StableStore].
//
// The term and the vote are always in a bbolt file. The log is in the same file, or in a write-ahead
// log beside it: see [openLog].
type Store struct {
	log           raft.LogStore // stable or wal
	stable        *stableStore
	wal           *walLog // nil if the log is in stable
	group         string  // the group's name
	dir           string
	control       *control
	covered       func() uint64
	checksumsFrom uint64 // all entries from this index on have a checksum; 0: unknown
	fatal         func(error)

	writes     *writeBehind
	inProgress [writeKinds]atomic.Uint64 // counts each write's beginning and end, so it is odd during one
	syncs      metric.Durations
	writing    metric.Stopwatch
}

// Options are what [Open] needs.
type Options struct {
	Dir          string        // the group's directory, which has the group's name
	Kind         Kind          // a log of the other kind is moved
	SegmentBytes int           // the size of a segment file; 0: the default
	Covered      func() uint64 // returns the last index of the newest intact snapshot; nil: there is none
	Witness      string        // a file outside Dir for a copy of the [mark]; "": none
	Journal      *Journal      // nil: every append is synced by itself
	Logger       hclog.Logger
	Fatal        func(error) // ends the process
}

// Open opens a group's log, term and vote. Call [Store.Recover] next.
func Open(o Options) (_ *Store, err error) {
	if o.Covered == nil {
		o.Covered = func() uint64 { return 0 }
	}
	s := &Store{group: filepath.Base(o.Dir), dir: o.Dir, covered: o.Covered, fatal: o.Fatal}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("opening the log in %s: %w", o.Dir, err), s.closeFiles())
		}
	}()
	if s.control, err = openControl(o.Dir, o.Witness); err != nil {
		return nil, err
	}
	if s.stable, err = openStable(o.Dir, s.control, hasData(o.Dir), o.Logger); err != nil {
		return nil, err
	}
	s.log = s.stable
	if s.wal, err = openLog(o, s.stable); err != nil {
		return nil, err
	}
	if s.wal != nil {
		s.log = s.wal
	}
	s.writes = newWriteBehind(s.write)
	return s, nil
}

// hasData reports whether a group has a log or a snapshot. If so, it must have had a log.db too.
func hasData(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "wal"))
	snapshots, _ := filepath.Glob(filepath.Join(dir, disk.SnapshotsDir, "*-*")) // fails for a bad pattern only
	return err == nil || len(snapshots) > 0
}

// Close writes the entries that are still waiting, and closes the files.
func (s *Store) Close() error {
	s.writes.close()
	return s.closeFiles()
}

func (s *Store) closeFiles() error {
	var errs []error
	if s.wal != nil {
		errs = append(errs, s.wal.close())
	}
	if s.stable != nil {
		errs = append(errs, s.stable.db.Close())
	}
	if s.control != nil {
		errs = append(errs, s.control.close())
	}
	return errors.Join(errs...)
}

// StoreLog implements [raft.LogStore].
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements [raft.LogStore]. When it returns, these entries and all earlier ones are durable.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	addChecksums(logs)
	s.writes.waitAll()
	err := s.write(logs)
	failpoint.Reach(failpoint.LogAppended, s.group)
	return err
}

// StoreBehind appends entries and returns before they are written. Nobody may act on one of them until
// [Store.Durable] or [Store.Wait] says that it is durable.
func (s *Store) StoreBehind(logs []*raft.Log) {
	addChecksums(logs)
	s.writes.accept(logs)
}

// Durable returns the highest index, up to the given one, at which the log is durable.
func (s *Store) Durable(index uint64) uint64 { return s.writes.durable(index) }

// Wait returns when the log is durable up to index.
func (s *Store) Wait(index uint64) { s.writes.wait(index) }

// Syncs returns the histogram of how long appends took to become durable.
func (s *Store) Syncs() *metric.Durations { return &s.syncs }

// WritingFor returns how long the append in progress has taken so far, 0 if there is none.
func (s *Store) WritingFor() time.Duration { return s.writing.Elapsed() }

func (s *Store) write(logs []*raft.Log) error {
	s.writing.Start()
	defer func() { s.syncs.Observe(s.writing.Stop()) }()
	return s.mustWrite(writesLog, "writing the log", func() error {
		if err := s.log.StoreLogs(logs); err != nil {
			return err
		}
		return s.control.mark.raise(logs[len(logs)-1].Index)
	})
}

// GetLog implements [raft.LogStore]. A damaged entry ends the process, and the next start then tells
// the operator what to do.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	s.writes.wait(index)
	err := readEntry(s.log, index, l, s.checksumsFrom)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) && disk.IsDamage(err) {
		s.fatal(fmt.Errorf("the log is damaged: entry %d: %w", index, err))
	}
	return err
}

// readEntry reads an entry from disk and verifies it. The libraries panic on some damaged lengths.
func readEntry(log raft.LogStore, index uint64, l *raft.Log, checksumsFrom uint64) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt reads from mapped memory
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the entry is unreadable: %v", r)
		}
	}()
	if err := log.GetLog(index, l); err != nil {
		return err
	}
	if l.Index != index {
		return fmt.Errorf("the log has entry %d in its place", l.Index)
	}
	return verify(l, checksumsFrom != 0 && index >= checksumsFrom)
}

// FirstIndex implements [raft.LogStore].
func (s *Store) FirstIndex() (uint64, error) {
	s.writes.waitAll()
	return s.log.FirstIndex()
}

// LastIndex implements [raft.LogStore].
func (s *Store) LastIndex() (uint64, error) {
	s.writes.waitAll()
	return s.log.LastIndex()
}

// DeleteRange implements [raft.LogStore].
func (s *Store) DeleteRange(low, high uint64) error {
	s.writes.wait(high)
	return s.mustWrite(truncatesLog, "truncating the log", func() error {
		last, err := s.log.LastIndex()
		if last == 0 {
			return err // Raft compacts an empty log too, from index 0 on
		}
		if covered := s.covered(); err == nil && high >= last && last > covered { // entries go that no snapshot has
			err = s.control.mark.set(max(low-1, covered))
		}
		if err != nil {
			return err
		}
		return s.log.DeleteRange(low, high)
	})
}

// Set implements [raft.StableStore].
func (s *Store) Set(key, value []byte) error {
	return s.mustWrite(writesVote, "writing Raft's vote", func() error { return s.stable.Set(key, value) })
}

// SetUint64 implements [raft.StableStore].
func (s *Store) SetUint64(key []byte, value uint64) error {
	return s.mustWrite(writesVote, "writing Raft's term", func() error { return s.stable.SetUint64(key, value) })
}

// Get implements [raft.StableStore].
func (s *Store) Get(key []byte) ([]byte, error) { return s.stable.Get(key) }

// GetUint64 implements [raft.StableStore].
func (s *Store) GetUint64(key []byte) (uint64, error) { return s.stable.GetUint64(key) }
