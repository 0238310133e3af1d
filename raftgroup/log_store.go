package raftgroup

import (
	"context"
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

// logStore is what a group has on disk beside its snapshots: the log, and Raft's term and vote.
//
// Term and vote are always in a bbolt file; the log is in the same file, or in a write-ahead log
// beside it, see [openLog]. A write that fails ends the process, because what is on disk is then
// not known. So does one that does not end: its leader would keep its leadership and stall
// everyone (hashicorp/raft issue 503).
type logStore struct {
	raft.LogStore // the log: stable, or wal
	stable        *stableStore
	wal           *walLog // nil: the log is in stable
	group         string  // its name
	dir           string
	control       *control
	checksumsFrom uint64 // index from which on all entries have a checksum; 0: not known
	fatal         func(error)

	writes *writeBehind
	quiet  quiescence
	raft   atomic.Pointer[raft.Raft] // whose log it is, once that runs

	inProgress [writeKinds]atomic.Uint64 // how many writes have begun and ended: odd while one is in progress
	applied    appliedLog

	syncs, applies metric.Durations
}

// writeKind is a kind of write. Writes of one kind come one after the other; those of two kinds
// may overlap.
type writeKind int

const (
	writesLog writeKind = iota
	truncatesLog
	writesVote // and the term
	writeKinds
)

// logOptions are what [openLogStore] needs.
type logOptions struct {
	dir          string       // the group's
	kind         LogStoreKind // a log in the other kind is moved
	segmentBytes int
	covered      uint64 // index up to which an intact snapshot has everything
	host         *Host  // may be nil
	logger       hclog.Logger
	fatal        func(error)
}

// openLogStore opens a group's log, term and vote.
func openLogStore(o logOptions) (_ *logStore, err error) {
	s := &logStore{group: filepath.Base(o.dir), dir: o.dir, fatal: o.fatal}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("opening the log in %s: %w", o.dir, err), s.closeFiles())
		}
	}()
	if s.control, err = openControl(o.dir); err != nil {
		return nil, err
	}
	if s.stable, err = openStable(o.dir, s.control, hasData(o.dir), o.logger); err != nil {
		return nil, err
	}
	s.LogStore = s.stable
	if s.wal, err = openLog(o, s.stable); err != nil {
		return nil, err
	}
	if s.wal != nil {
		s.LogStore = s.wal
	}
	s.writes = newWriteBehind(s.write)
	return s, nil
}

// hasData reports whether a group has a log or a snapshot: then it had a log.db first.
func hasData(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "wal"))
	snapshots, _ := filepath.Glob(filepath.Join(dir, disk.SnapshotsDir, "*-*")) // fails for a bad pattern only
	return err == nil || len(snapshots) > 0
}

// Close writes what waits and closes the files.
func (s *logStore) Close() error {
	s.writes.close()
	return s.closeFiles()
}

func (s *logStore) closeFiles() error {
	var errs []error
	if s.wal != nil {
		errs = append(errs, s.wal.close())
	}
	if s.stable != nil {
		errs = append(errs, s.stable.Close())
	}
	if s.control != nil {
		errs = append(errs, s.control.close())
	}
	return errors.Join(errs...)
}

// check makes sure that the log goes on where the newest intact snapshot ends, and reaches as far as
// it was synced, and an index that a damaged snapshot had.
func (s *logStore) check(covered, reached uint64) error {
	first, last, err := bounds(s)
	if err != nil {
		return err
	}
	if s.wal == nil {
		if err := s.checkEntries(max(first, 1), last, covered); err != nil {
			return err
		}
	}
	if last > covered && first > covered+1 {
		return disk.Damagef("%s: the log begins with entry %d, and the newest snapshot that is intact ends with %d", s.dir, first, covered)
	}
	if reached = max(reached, s.control.synced()); max(last, covered) < reached {
		return disk.Damagef("%s: the log and the snapshots end with entry %d, and this node has had entry %d", s.dir, max(last, covered), reached)
	}
	err = s.control.begin(last)
	s.checksumsFrom = s.control.checksumsFrom()
	return err
}

// checkEntries reads a log in bbolt. What a snapshot covers may be missing.
func (s *logStore) checkEntries(first, last, covered uint64) error {
	from := s.control.checksumsFrom()
	for index := first; index <= last; index++ {
		if err := readEntry(s.LogStore, index, new(raft.Log), from); err != nil && index > covered {
			return disk.Damagef("%s: entry %d: %v", s.stable.path, index, err)
		}
	}
	return nil
}

// StoreLog implements [raft.LogStore].
func (s *logStore) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements [raft.LogStore]. A leader's commands are written later, see [writeBehind].
func (s *logStore) StoreLogs(logs []*raft.Log) error {
	addChecksums(logs)
	s.quiet.appended(logs[len(logs)-1].Index)
	if r := s.raft.Load(); r != nil && r.State() == raft.Leader && areCommands(logs) {
		s.writes.accept(logs)
		return nil
	}
	s.writes.waitAll()
	err := s.write(logs)
	failpoint.Reach(failpoint.LogAppended, s.group)
	return err
}

func areCommands(logs []*raft.Log) bool {
	for _, l := range logs {
		if l.Type != raft.LogCommand {
			return false
		}
	}
	return len(logs) > 0
}

func (s *logStore) write(logs []*raft.Log) error {
	defer s.syncs.Since(time.Now())
	return s.mustWrite(writesLog, "writing the log", func() error {
		if err := s.LogStore.StoreLogs(logs); err != nil {
			return err
		}
		return s.control.setSynced(logs[len(logs)-1].Index)
	})
}

// GetLog implements [raft.LogStore]. A damaged entry ends the process: the next start tells what to do.
func (s *logStore) GetLog(index uint64, l *raft.Log) error {
	s.writes.wait(index)
	err := readEntry(s.LogStore, index, l, s.checksumsFrom)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) && disk.IsDamage(err) {
		s.fatal(fmt.Errorf("the log is damaged: entry %d: %w", index, err))
	}
	return err
}

// readEntry reads an entry from disk and checks it. The libraries panic where some sizes are damaged.
func readEntry(log raft.LogStore, index uint64, l *raft.Log, checksumsFrom uint64) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // bbolt reads from mapped memory
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("it is unreadable: %v", r)
		}
	}()
	if err := log.GetLog(index, l); err != nil {
		return err
	}
	if l.Index != index {
		return fmt.Errorf("there is entry %d", l.Index)
	}
	return verify(l, checksumsFrom != 0 && index >= checksumsFrom)
}

// FirstIndex implements [raft.LogStore].
func (s *logStore) FirstIndex() (uint64, error) {
	s.writes.waitAll()
	return s.LogStore.FirstIndex()
}

// LastIndex implements [raft.LogStore].
func (s *logStore) LastIndex() (uint64, error) {
	s.writes.waitAll()
	return s.LogStore.LastIndex()
}

// DeleteRange implements [raft.LogStore].
func (s *logStore) DeleteRange(low, high uint64) error {
	s.writes.wait(high)
	return s.mustWrite(truncatesLog, "truncating the log", func() error {
		last, err := s.LogStore.LastIndex()
		if last == 0 {
			return err // Raft compacts an empty log too, from index 0 on
		}
		if err == nil && high >= last {
			err = s.control.truncate(low - 1)
		}
		if err != nil {
			return err
		}
		return s.LogStore.DeleteRange(low, high)
	})
}

// Set implements [raft.StableStore].
func (s *logStore) Set(key, value []byte) error {
	return s.mustWrite(writesVote, "writing Raft's vote", func() error { return s.stable.Set(key, value) })
}

// SetUint64 implements [raft.StableStore].
func (s *logStore) SetUint64(key []byte, value uint64) error {
	return s.mustWrite(writesVote, "writing Raft's term", func() error { return s.stable.SetUint64(key, value) })
}

// Get implements [raft.StableStore].
func (s *logStore) Get(key []byte) ([]byte, error) { return s.stable.Get(key) }

// GetUint64 implements [raft.StableStore].
func (s *logStore) GetUint64(key []byte) (uint64, error) { return s.stable.GetUint64(key) }

// mustWrite makes one write, and ends the process if it fails.
func (s *logStore) mustWrite(kind writeKind, what string, write func() error) error {
	s.inProgress[kind].Add(1)
	err := write()
	s.inProgress[kind].Add(1)
	if err != nil {
		s.fatal(fmt.Errorf("%s: %w", what, err))
	}
	return err
}

// diskCheckEvery is how often writes in progress are checked.
const diskCheckEvery = time.Second

// watchDisk ends the process when a write does not end, until ctx ends.
func (g *Group) watchDisk(ctx context.Context) {
	var checks stallChecks
	for ctx.Err() == nil {
		if d := time.Duration(checks.check(g.store)) * diskCheckEvery; d > g.options.DiskStallMax {
			g.options.Fatal(fmt.Errorf("group %s: a log write has not ended for %v: the disk stalls (raft.disk_stall_max)", g.Name(), d))
		}
		pause(ctx, time.Until(time.Now().Round(diskCheckEvery).Add(diskCheckEvery))) // one wakeup for all groups
	}
}

// stallChecks remembers, for each kind, which write was in progress, and how many checks in a
// row found it so, after the first.
type stallChecks [writeKinds]struct {
	write uint64
	again int
}

// check returns how many earlier checks found the longest write in progress already. Checks are
// counted, and not time: a process that was paused would find that its disk had stalled.
func (c *stallChecks) check(s *logStore) (times int) {
	for kind := range c {
		last := &c[kind]
		if now := s.inProgress[kind].Load(); now != last.write || now%2 == 0 {
			last.write, last.again = now, 0
		} else {
			last.again++
		}
		times = max(times, last.again)
	}
	return times
}
