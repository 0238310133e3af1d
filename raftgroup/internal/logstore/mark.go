package logstore

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"headcount/internal/durable"
	"headcount/raftgroup/internal/disk"
)

// mark is what a replica has told others that it has: the last index of its log or of its newest snapshot, whichever is
// further. A replica whose files end before the mark has forgotten entries.
//
// Invariant: the mark falls only when a leader replaces entries that are not committed, and never below a snapshot.
//
// It is kept in the control file, and in a witness outside the group's directory, which shows when that directory is
// set back as a whole. Each number is written after the sync that makes it true, and is not synced itself. So after a
// loss of power it may be too low, but never too high.
type mark struct {
	control *os.File
	witness *os.File // nil: there is none

	mu        sync.Mutex
	confirmed uint64
	committed Position
}

// Position is an entry's place in a log.
type Position struct{ Index, Term uint64 }

// The offsets of the mark's records, each in a sector of its own.
const (
	confirmedAt = 0    // in both files
	committedAt = 512  // in the control file
	writesAt    = 1024 // in the witness: [controlState.Writes]
	markBytes   = 512
)

// openMark reads the mark of a control file, and of the witness at a path unless that is "".
func openMark(control *os.File, witness string) (m *mark, err error) {
	m = &mark{control: control, confirmed: readNumbers(control, confirmedAt)[0]}
	committed := readNumbers(control, committedAt)
	m.committed = Position{committed[0], committed[1]}
	if witness == "" {
		return m, nil
	}
	if m.witness, err = os.OpenFile(witness, os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return m, err
	}
	m.confirmed = max(m.confirmed, readNumbers(m.witness, confirmedAt)[0])
	return m, durable.SyncDir(filepath.Dir(witness))
}

// readNumbers returns zeros for a record that is not intact, and for a nil file.
func readNumbers(file *os.File, offset int64) (numbers [2]uint64) {
	payload := readRecord(file, offset, markBytes)
	for i := range min(len(numbers), len(payload)/8) {
		numbers[i] = binary.LittleEndian.Uint64(payload[8*i:])
	}
	return numbers
}

// writeNumbers does nothing to a nil file.
func writeNumbers(file *os.File, offset int64, numbers ...uint64) error {
	if file == nil {
		return nil
	}
	payload := make([]byte, 0, 16)
	for _, n := range numbers {
		payload = binary.LittleEndian.AppendUint64(payload, n)
	}
	return writeRecord(file, offset, payload)
}

// index returns the mark.
func (m *mark) index() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.confirmed
}

// raise notes that the log or a snapshot is synced up to an index.
func (m *mark) raise(index uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.write(max(index, m.confirmed))
}

// set puts the mark at an index, durably.
func (m *mark) set(index uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := errors.Join(m.write(index), disk.Fdatasync(m.control))
	if m.witness != nil {
		err = errors.Join(err, disk.Fdatasync(m.witness))
	}
	return err
}

func (m *mark) write(index uint64) error {
	m.confirmed = index
	return errors.Join(writeNumbers(m.control, confirmedAt, index), writeNumbers(m.witness, confirmedAt, index))
}

// Confirm notes that a snapshot has the entries up to an index. Call it before confirming those entries to another node.
func (s *Store) Confirm(index uint64) { s.mustMark(s.control.mark.raise(index)) }

// Commit notes that an entry is committed, and that the log or a snapshot has it.
func (s *Store) Commit(at Position) {
	m := s.control.mark
	m.mu.Lock()
	defer m.mu.Unlock()
	if at.Index > m.committed.Index {
		m.committed = at
		s.mustMark(writeNumbers(m.control, committedAt, at.Index, at.Term))
	}
}

// Committed returns the last entry that [Store.Commit] was told of, by this process or an earlier one.
func (s *Store) Committed() Position {
	m := s.control.mark
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.committed
}

func (s *Store) mustMark(err error) {
	if err != nil {
		s.fatal(errors.Join(errors.New("recording which log entries the replica has confirmed"), err))
	}
}
