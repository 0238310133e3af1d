package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"headcount/internal/durable"
	"headcount/raftgroup/internal/disk"
)

// Kind says where a log is kept. Its values are written to disk.
type Kind string

// The kinds.
const (
	Bolt Kind = "bolt" // in the file that also has Raft's term and vote
	WAL  Kind = "wal"  // in segment files beside it
)

const (
	// moveBytes bounds the entries that are moved from one store to the other in one write.
	moveBytes = 4 << 20

	// entryOverheadBytes is what an entry counts beyond its data, so that small ones are bounded too.
	entryOverheadBytes = 128
)

// logPlaceKey is the key in the bbolt file that says which store has the log. Its value changes in one
// transaction. So however a process ends, exactly one store is the log, and what the other has may be
// deleted:
//
//	absent, "bolt"   the bbolt file; a directory wal is an unfinished copy
//	"wal"            the directory wal; entries in the bbolt file were copied to it
var logPlaceKey = []byte("HeadcountLogStore")

// openLog opens a group's log, moving it first if it is not in the kind of store asked for. It
// returns nil for a log that is in stable.
func openLog(o Options, stable *stableStore) (*walLog, error) {
	kind := o.Kind
	if kind != Bolt && kind != WAL {
		return nil, fmt.Errorf("unknown kind of log store %q", kind)
	}
	place, err := logPlace(stable)
	if err != nil {
		return nil, err
	}
	options := walOptions{
		dir: filepath.Join(o.Dir, "wal"), segmentBytes: cmp.Or(o.SegmentBytes, walSegmentBytes),
		control: stable.control, covered: o.Covered(), journal: o.Journal, logger: o.Logger,
	}
	switch {
	case place == Bolt && kind == WAL:
		err = moveToWAL(options, stable)
	case place == WAL && kind == Bolt:
		err = moveToBolt(options, stable)
	case place == Bolt:
		err = removeWAL(options)
	default:
		err = clearLog(stable)
	}
	if err != nil || kind == Bolt {
		return nil, err
	}
	return openExistingWAL(options)
}

func logPlace(stable *stableStore) (Kind, error) {
	place, err := stable.Get(logPlaceKey)
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		return Bolt, nil
	case err != nil:
		return "", fmt.Errorf("reading which kind of store holds the log: %w", err)
	case string(place) == string(Bolt), string(place) == string(WAL):
		return Kind(place), nil
	default:
		return "", fmt.Errorf("the log is in a store of kind %q: a newer version wrote it", place)
	}
}

// openExistingWAL opens a log that must exist. A lost log must not be taken for an empty one, because
// this node has confirmed the entries that were in it.
func openExistingWAL(o walOptions) (*walLog, error) {
	needed := o.dir
	if o.control.copy(o.metaPath()) == nil {
		needed = o.metaPath()
	}
	if _, err := os.Stat(needed); errors.Is(err, os.ErrNotExist) {
		return nil, disk.Damagef("%s is gone", needed)
	}
	if err := checkUnmarked(o.dir); err != nil && o.journal != nil {
		return nil, err
	} else if err != nil { // a tool that reads a stopped node takes what is left
		o.logger.Warn("the journal is damaged or gone: after a loss of power, the last entries may be missing", "dir", o.dir)
	}
	return openWAL(o)
}

// removeWAL removes the directory wal, which is not the log at that moment.
func removeWAL(o walOptions) error {
	if o.control.copy(o.metaPath()) != nil {
		if err := o.control.set(o.metaPath(), nil); err != nil {
			return err
		}
	}
	return os.RemoveAll(o.dir)
}

// moveToWAL copies the log from the bbolt file to the directory wal, and switches to that.
func moveToWAL(o walOptions, stable *stableStore) error {
	if err := removeWAL(o); err != nil {
		return err
	}
	if err := os.Mkdir(o.dir, 0o700); err != nil {
		return err
	}
	w, err := openWAL(o)
	if err != nil {
		return err
	}
	if err := errors.Join(copyLog(w, stable), w.close(), durable.SyncDir(filepath.Dir(o.dir))); err != nil {
		return fmt.Errorf("moving the log to %s: %w", o.dir, err)
	}
	if err := stable.Set(logPlaceKey, []byte(WAL)); err != nil {
		return err
	}
	return clearLog(stable)
}

// moveToBolt copies the log from the directory wal to the bbolt file, and switches to that.
func moveToBolt(o walOptions, stable *stableStore) error {
	w, err := openExistingWAL(o)
	if err != nil {
		return err
	}
	if err := errors.Join(clearLog(stable), copyLog(stable, w), w.close()); err != nil {
		return fmt.Errorf("moving the log out of %s: %w", o.dir, err)
	}
	if err := stable.Set(logPlaceKey, []byte(Bolt)); err != nil {
		return err
	}
	return removeWAL(o)
}

// copyLog copies the entries after the last gap: a snapshot covers those before it.
func copyLog(to, from raft.LogStore) error {
	first, last, err := bounds(from)
	if err != nil || last == 0 {
		return err
	}
	for index := last; index > first; index-- {
		if err := from.GetLog(index-1, new(raft.Log)); errors.Is(err, raft.ErrLogNotFound) {
			first = index
		} else if err != nil {
			return err
		}
	}
	return copyEntries(to, from, first, last)
}

func copyEntries(to, from raft.LogStore, first, last uint64) error {
	var logs []*raft.Log
	size := 0
	for index := first; index <= last; index++ {
		l := new(raft.Log)
		if err := from.GetLog(index, l); err != nil {
			return err
		}
		logs = append(logs, l)
		size += len(l.Data) + entryOverheadBytes
		if size >= moveBytes || index == last {
			if err := to.StoreLogs(logs); err != nil {
				return err
			}
			logs, size = logs[:0], 0
		}
	}
	return nil
}

func bounds(s raft.LogStore) (first, last uint64, err error) {
	if first, err = s.FirstIndex(); err != nil {
		return 0, 0, err
	}
	last, err = s.LastIndex()
	return first, last, err
}

// clearLog takes all entries out of a store.
func clearLog(s raft.LogStore) error {
	first, last, err := bounds(s)
	if err != nil || last == 0 {
		return err
	}
	return s.DeleteRange(first, last)
}
