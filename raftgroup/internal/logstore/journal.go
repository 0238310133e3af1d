package logstore

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"headcount/internal/durable"
	"headcount/internal/wire"
	"headcount/raftgroup/internal/disk"
)

// Journal makes the appends of many groups durable with one sync (group commit).
//
// Each group's own segments remain its log. An append is written there without a sync, and also to the
// journal, which is synced. A checkpoint syncs those segments and starts the journal over. After a crash,
// [ReplayJournal] repeats the appends since the last checkpoint, before any group is opened.
//
// Before a log relies on the journal, it gets a mark: a file with the journal's name. The mark is removed
// when the log is closed or the journal has been replayed. So a log that is opened with a mark is damaged,
// because its journal is damaged or gone.
//
// The file is a series of frames. The first has the journal's name, and each later one the appends of
// one sync:
//
//	checksum    4 bytes, CRC-32C of what follows
//	length      4 bytes, of the content
//	generation  16 random bytes, new at each checkpoint; frames of another generation do not count
//	content     for each append the segment's path, the offset and the bytes
//
// Invariant: every segment that the journal names is open. So a replay never writes to a later file of
// the same name.
type Journal struct {
	dir   string
	pools func(bytes int) bool

	mu   sync.Mutex
	next *journalFrame // the frame that is being filled, or nil

	turn       sync.Mutex // held while files are written; guards what follows
	file       *os.File   // nil until it is needed
	name       string
	generation [generationBytes]byte
	end        int64
	used       int64             // beyond this the file has only zeros
	unsynced   map[*os.File]bool // the segments that rely on the journal
	marked     map[string]bool   // their directories
	err        error             // the first failure; after it, what is on disk is unknown
}

type journalFrame struct {
	content  []byte
	segments []*os.File
	done     chan struct{} // closed when err is set
	err      error
}

const (
	journalFile = "journal"
	journalMark = "journal-" // and its name
	// journalBytes is the file's size. It has room for a frame with an append of every group, and it
	// bounds how much a checkpoint syncs while all groups wait.
	journalBytes       = 4 << 20
	generationBytes    = 16
	journalHeaderBytes = generationBytes + 8
)

// OpenJournal replays the journal that an earlier process left in the directory of the groups, and
// returns a new one. No group may be open yet. pools is asked at each append whether one of that size
// should go through the journal. The file is created at the first such append.
func OpenJournal(dir string, pools func(bytes int) bool) (*Journal, error) {
	if err := ReplayJournal(dir); err != nil {
		return nil, err
	}
	return &Journal{dir: dir, pools: pools}, nil
}

// commit returns when what was written to a segment at an offset is durable.
func (j *Journal) commit(segment *os.File, offset int64, data []byte) error {
	path, err := filepath.Rel(j.dir, segment.Name())
	if err != nil {
		return err
	}
	j.mu.Lock()
	first := j.next == nil
	if first {
		j.next = &journalFrame{done: make(chan struct{})}
	}
	f := j.next
	f.content, f.segments = wire.AppendText(wire.Append(wire.AppendText(f.content, path), uint64(offset)), data), append(f.segments, segment)
	j.mu.Unlock()
	if first {
		f.err = j.inTurn(func() error { return j.write(j.take()) })
		close(f.done)
	}
	<-f.done
	return f.err
}

// take closes the frame that is being filled. It yields first, so that groups which are about to append
// can join it.
func (j *Journal) take() (f *journalFrame) {
	runtime.Gosched()
	j.mu.Lock()
	defer j.mu.Unlock()
	f, j.next = j.next, nil
	return f
}

func (j *Journal) inTurn(write func() error) error {
	j.turn.Lock()
	defer j.turn.Unlock()
	if j.err == nil {
		j.err = write()
	}
	return j.err
}

func (j *Journal) write(f *journalFrame) error {
	if j.file == nil {
		if err := j.create(); err != nil {
			return err
		}
	}
	for _, segment := range f.segments {
		if !j.unsynced[segment] {
			if err := j.mark(filepath.Dir(segment.Name())); err != nil {
				return err
			}
			j.unsynced[segment] = true
		}
	}
	if j.end+journalHeaderBytes+int64(len(f.content)) > journalBytes {
		return j.checkpoint() // which syncs these appends too
	}
	return j.append(f.content)
}

// create writes all blocks of the file, so that later syncs have no metadata to write.
func (j *Journal) create() (err error) {
	j.name, j.unsynced, j.marked = rand.Text(), make(map[*os.File]bool), make(map[string]bool)
	j.file, err = os.OpenFile(filepath.Join(j.dir, journalFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := j.zero(0, journalBytes); err != nil { // no log relies on it yet, and a short file would pass for damage
		return errors.Join(err, os.Remove(j.file.Name()))
	}
	return errors.Join(j.checkpoint(), durable.SyncDir(j.dir))
}

// zero writes page by page, because the kernel may later write back in units as large as a write.
func (j *Journal) zero(from, to int64) (err error) {
	const page = 4096
	for at := from; at < to && err == nil; at += page - at%page {
		_, err = j.file.WriteAt(zeros[:page-at%page], at)
	}
	return err
}

// scrub overwrites all appends that the file has, also those of earlier generations.
func (j *Journal) scrub() error { return j.inTurn(j.overwrite) }

func (j *Journal) overwrite() error {
	if j.used <= journalHeaderBytes+int64(len(j.name)) {
		return nil
	}
	if err := j.checkpoint(); err != nil {
		return err
	}
	if err := j.zero(j.end, j.used); err != nil {
		return err
	}
	j.used = j.end
	return disk.Fdatasync(j.file)
}

func (j *Journal) mark(dir string) error {
	if j.marked[dir] {
		return nil
	}
	j.marked[dir] = true
	return errors.Join(os.WriteFile(filepath.Join(dir, journalMark+j.name), nil, 0o600), durable.SyncDir(dir))
}

func (j *Journal) append(content []byte) error {
	frame := slices.Concat(make([]byte, 8), j.generation[:], content)
	binary.LittleEndian.PutUint32(frame[4:], uint32(len(content)))
	binary.LittleEndian.PutUint32(frame, crc32.Checksum(frame[4:], castagnoli))
	_, err := j.file.WriteAt(frame, j.end)
	j.end += int64(len(frame))
	j.used = max(j.used, j.end)
	return errors.Join(err, disk.Fdatasync(j.file))
}

func (j *Journal) checkpoint() error {
	var syncs errgroup.Group
	for segment := range j.unsynced {
		syncs.Go(func() error { return disk.Fdatasync(segment) })
	}
	if err := syncs.Wait(); err != nil {
		return err
	}
	clear(j.unsynced)
	_, _ = rand.Read(j.generation[:]) // never fails
	j.end = 0
	return j.append([]byte(j.name))
}

// forget makes a segment independent of the journal. It is called before the segment is closed.
func (j *Journal) forget(segment *os.File) error {
	return j.inTurn(func() error {
		if !j.unsynced[segment] {
			return nil
		}
		return j.checkpoint()
	})
}

// release makes the log in a directory, which takes no more appends, independent of the journal.
func (j *Journal) release(dir string) error {
	return j.inTurn(func() error {
		if !j.marked[dir] {
			return nil
		}
		delete(j.marked, dir)
		if err := j.overwrite(); err != nil { // a replica that has moved away must leave nothing
			return err
		}
		return unmark(dir, j.name)
	})
}

// Close closes the journal's file. Call it after all stores that use the journal are closed.
func (j *Journal) Close() error {
	if j.file == nil {
		return nil
	}
	return j.file.Close()
}
