package raftgroup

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
	"headcount/internal/fields"
	"headcount/raftgroup/internal/disk"
)

// journal makes the appends of many groups durable with one sync (group commit).
//
// Each group's own segments stay its log. An append is written there without a sync, and again to the journal,
// which is synced. A checkpoint syncs those segments, and begins the journal anew. After a crash, [replayJournal]
// repeats the appends since the last one, before any group is opened.
//
// A log is marked, by a file with the journal's name, before it relies on the journal. The mark goes when the log
// is closed, or the journal was replayed. So a log that is found with one is damaged: its journal is, or is gone.
//
// The file is frames. The first has the journal's name, each later one the appends of one sync:
//
//	checksum    4 bytes, CRC-32C of what follows
//	length      4 bytes, of the content
//	generation  16 bytes, drawn at each checkpoint: frames of another one are no part of the journal
//	content     for each append the segment's path, the offset and the bytes
//
// Invariant: a segment that the journal names is open. So no replay writes to a later file of the same name.
type journal struct {
	dir string

	mu   sync.Mutex
	next *journalFrame // that fills; nil: none

	turn       sync.Mutex // held while files are written; guards what follows
	file       *os.File   // nil until it is needed
	name       string
	generation [generationBytes]byte
	end        int64
	unsynced   map[*os.File]bool // segments
	marked     map[string]bool   // their directories
	err        error             // after one, what is on disk is not known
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
	// journalBytes holds a frame with an append of every group, and bounds what a checkpoint syncs while all wait.
	journalBytes       = 4 << 20
	generationBytes    = 16
	journalHeaderBytes = generationBytes + 8
)

// commit returns when what was written to a segment at an offset is durable.
func (j *journal) commit(segment *os.File, offset int64, data []byte) error {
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
	f.content, f.segments = fields.AppendText(fields.Append(fields.AppendText(f.content, path), uint64(offset)), data), append(f.segments, segment)
	j.mu.Unlock()
	if first {
		f.err = j.inTurn(func() error { return j.write(j.take()) })
		close(f.done)
	}
	<-f.done
	return f.err
}

// take ends the frame that fills, after the groups that are about to append have done so.
func (j *journal) take() (f *journalFrame) {
	runtime.Gosched()
	j.mu.Lock()
	defer j.mu.Unlock()
	f, j.next = j.next, nil
	return f
}

func (j *journal) inTurn(write func() error) error {
	j.turn.Lock()
	defer j.turn.Unlock()
	if j.err == nil {
		j.err = write()
	}
	return j.err
}

func (j *journal) write(f *journalFrame) error {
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
func (j *journal) create() (err error) {
	j.name, j.unsynced, j.marked = rand.Text(), make(map[*os.File]bool), make(map[string]bool)
	j.file, err = os.OpenFile(filepath.Join(j.dir, journalFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	for at := int64(0); at < journalBytes && err == nil; at += 4096 { // by pages: the kernel may write back as much as it got at once
		_, err = j.file.Write(zeros[:4096])
	}
	if err != nil {
		return err
	}
	return errors.Join(j.checkpoint(), durable.SyncDir(j.dir))
}

func (j *journal) mark(dir string) error {
	if j.marked[dir] {
		return nil
	}
	j.marked[dir] = true
	return errors.Join(os.WriteFile(filepath.Join(dir, journalMark+j.name), nil, 0o600), durable.SyncDir(dir))
}

func (j *journal) append(content []byte) error {
	frame := slices.Concat(make([]byte, 8), j.generation[:], content)
	binary.LittleEndian.PutUint32(frame[4:], uint32(len(content)))
	binary.LittleEndian.PutUint32(frame, crc32.Checksum(frame[4:], castagnoli))
	_, err := j.file.WriteAt(frame, j.end)
	j.end += int64(len(frame))
	return errors.Join(err, disk.Fdatasync(j.file))
}

func (j *journal) checkpoint() error {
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

// forget is called before a segment is closed.
func (j *journal) forget(segment *os.File) error {
	return j.inTurn(func() error {
		if !j.unsynced[segment] {
			return nil
		}
		return j.checkpoint()
	})
}

// release makes the log in a directory, which takes no more appends, independent of the journal.
func (j *journal) release(dir string) error {
	return j.inTurn(func() error {
		if !j.marked[dir] {
			return nil
		}
		delete(j.marked, dir)
		if err := j.checkpoint(); err != nil {
			return err
		}
		return unmark(dir, j.name)
	})
}

func (j *journal) close() error {
	if j.file == nil {
		return nil
	}
	return j.file.Close()
}
