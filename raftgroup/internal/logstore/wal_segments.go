package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"headcount/internal/durable"
	"headcount/raftgroup/internal/disk"
)

// segmentFiler extends raft-wal's filer to sealed segments whose index is missing or damaged. A kill can leave
// those (see [segmentMeta]), and so did a truncation of the log's end in raft-wal v0.4.0 (hashicorp/raft-wal
// issue 31). They are read like an unsealed segment, by scanning the file. Truncated entries are still in
// it, but are never reached, because the next segment begins at their index.
type segmentFiler struct {
	*segment.Filer
	dir      string
	logger   hclog.Logger
	deleting *disk.Deleter
	ending   *atomic.Uint64 // 1 + the ID of the segment that is to end early, see [segmentWriter]
	failure  *firstFailure
}

func newSegmentFiler(dir string, journal *Journal, logger hclog.Logger) segmentFiler {
	return segmentFiler{segment.NewFiler(dir, segmentFiles{fs.New(), journal}), dir, logger, disk.NewDeleter(), new(atomic.Uint64), new(firstFailure)}
}

// Delete implements [types.SegmentFiler]. It works in the background, because raft-wal holds the log's
// lock until all segments that a snapshot covers are deleted. If the process ends first, the rest is
// deleted when the log is opened again.
func (f segmentFiler) Delete(baseIndex, id uint64) error {
	name := segment.FileName(types.SegmentInfo{BaseIndex: baseIndex, ID: id})
	f.deleting.Add(filepath.Join(f.dir, name), func() {
		if err := f.Filer.Delete(baseIndex, id); err != nil && !errors.Is(err, os.ErrNotExist) {
			f.logger.Error("an old file of the Raft log could not be deleted, and stays until the next start", "err", err)
		}
	})
	return nil
}

// Open implements [types.SegmentFiler].
func (f segmentFiler) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	if info.IndexStart == 0 {
		return f.RecoverTail(info)
	}
	return f.Filer.Open(info)
}

// segmentFiles are raft-wal's files with a cheaper sync.
//
// A segment is allocated in full when it is made, so an append changes no size: fdatasync makes it
// durable without writing the file's times, as fsync would. The first sync is an fsync, and syncs
// the directory too.
type segmentFiles struct {
	*fs.FS
	journal *Journal // may be nil
}

// Create implements [types.VFS].
func (s segmentFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := s.FS.Create(dir, name, size)
	if err != nil {
		return nil, err
	}
	return s.open(f, &f.(*fs.File).File, dir)
}

// OpenWriter implements [types.VFS].
func (s segmentFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f, err := s.FS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	// A killed process may have left an append that is not synced, and this process will confirm it.
	if err := errors.Join(f.Sync(), durable.SyncDir(dir)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return s.open(f, f.(*os.File), dir)
}

type segmentFile struct {
	types.WritableFile
	data   *os.File // the same file
	dir    string
	size   int64
	synced atomic.Bool

	zeroed int64 // up to here, at least, the blocks have been written

	journal *Journal
	writes  int             // since the last sync
	pooled  journaledAppend // the last write, if it goes through the journal
}

func (s segmentFiles) open(f types.WritableFile, data *os.File, dir string) (types.WritableFile, error) {
	info, err := data.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segmentFile{WritableFile: f, data: data, dir: dir, size: info.Size(), journal: s.journal}, nil
}

const (
	// zeroAppendMax is the largest append that counts as small.
	zeroAppendMax = 32 << 10
	// zeroAheadBytes are zeroed at once: enough for some dozens of small appends, and half a
	// millisecond more for the sync that writes them.
	zeroAheadBytes = 256 << 10
)

var zeros [zeroAheadBytes]byte

// WriteAt implements [types.WritableFile]. Appends come one at a time.
//
// The file system marks the blocks of an allocated file as unwritten, and the first sync of each block
// also waits until the file system has journaled the change. So a small append writes zeros ahead of
// itself, once for many appends, whose syncs then take 0.7 of the time. What follows the last append
// reads as zeros either way.
func (f *segmentFile) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.WritableFile.WriteAt(p, offset)
	end := offset + int64(n)
	f.writes, f.pooled = f.writes+1, journaledAppend{offset, f.pooled.data[:0]}
	if f.journal != nil && f.journal.pools(len(p)) {
		f.pooled.data = append(f.pooled.data, p...)
		return n, err
	}
	if err != nil || len(p) > zeroAppendMax || end <= f.zeroed {
		return n, err
	}
	f.zeroed = min(end+zeroAheadBytes, f.size)
	if end < f.zeroed {
		_, err = f.WritableFile.WriteAt(zeros[:f.zeroed-end], end)
	}
	return n, err
}

// Sync implements [types.WritableFile].
func (f *segmentFile) Sync() error {
	writes := f.writes
	if f.writes = 0; f.synced.Load() && writes == 1 && len(f.pooled.data) > 0 {
		return f.journal.commit(f.data, f.pooled.offset, f.pooled.data)
	}
	if f.synced.Load() {
		return disk.Fdatasync(f.data)
	}
	if err := errors.Join(f.data.Sync(), durable.SyncDir(f.dir)); err != nil {
		return err
	}
	f.synced.Store(true)
	return nil
}

// Close implements [types.WritableFile].
func (f *segmentFile) Close() (err error) {
	if f.journal != nil {
		err = f.journal.forget(f.data)
	}
	return errors.Join(err, f.WritableFile.Close())
}
