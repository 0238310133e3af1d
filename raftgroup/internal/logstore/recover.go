package logstore

import (
	"errors"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/disk"
)

// Recover checks the log against the group's snapshots, and deletes the entries that a snapshot has
// replaced. It is called once, before the store is used. snapshot is the newest intact snapshot, or nil.
// reached is the highest index of a damaged snapshot, or 0.
func (s *Store) Recover(snapshot *raft.SnapshotMeta, reached uint64) error {
	if snapshot == nil {
		return s.check(0, reached)
	}
	if err := s.check(snapshot.Index, reached); err != nil {
		return err
	}
	return s.dropSuperseded(snapshot)
}

// check makes sure that there is no gap between the snapshot, which ends at covered, and the log; and
// that together they reach as far as the [mark], and as far as any damaged snapshot did.
func (s *Store) check(covered, reached uint64) error {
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
		return disk.Damagef("%s: entries are missing: the log begins with entry %d, but the newest intact snapshot ends with entry %d", s.dir, first, covered)
	}
	if reached = max(reached, s.control.mark.index()); max(last, covered) < reached {
		return disk.Damagef("%s: entries are missing: the log and the snapshots end at entry %d, but this node had previously reached entry %d", s.dir, max(last, covered), reached)
	}
	err = s.control.begin(last, covered)
	s.checksumsFrom = s.control.checksumsFrom()
	return err
}

// checkEntries reads a log in bbolt. Entries that a snapshot covers may be missing.
func (s *Store) checkEntries(first, last, covered uint64) error {
	from := s.control.checksumsFrom()
	for index := first; index <= last; index++ {
		if err := readEntry(s.log, index, new(raft.Log), from); err != nil && index > covered {
			return disk.Damagef("%s: entry %d: %v", s.stable.path, index, err)
		}
	}
	return nil
}

// dropSuperseded deletes the entries that were in the log before a snapshot was installed. They remain
// if the process ended during the installation, and earlier versions left them in bbolt, before a gap.
// Each of them is either in the snapshot or in conflict with it.
func (s *Store) dropSuperseded(snapshot *raft.SnapshotMeta) error {
	first, last, err := bounds(s)
	if err != nil || last == 0 || first > snapshot.Index {
		return err
	}
	var entry raft.Log
	if last < snapshot.Index || readEntry(s.log, snapshot.Index, &entry, s.checksumsFrom) == nil && entry.Term != snapshot.Term {
		return s.DeleteRange(first, last)
	}
	for index := snapshot.Index; s.wal == nil && index > first; index-- {
		if errors.Is(readEntry(s.log, index, &entry, s.checksumsFrom), raft.ErrLogNotFound) {
			return s.DeleteRange(first, index)
		}
	}
	return nil
}
