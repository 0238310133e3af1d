package raftgroup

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

// segmentFiler is raft-wal's, and also reads sealed segments whose index is missing or damaged:
// those that a kill has ended, see [segmentMeta], and those in which raft-wal v0.4.0 truncated the
// end of the log (hashicorp/raft-wal issue 31), in older data directories. They are read like one
// that is not sealed: by going through the file. What was truncated is still in it, and is not
// reached, as the next segment begins there.
type segmentFiler struct {
	*segment.Filer
	dir      string
	logger   hclog.Logger
	deleting *disk.Deleter
}

func newSegmentFiler(dir string, host *Host, logger hclog.Logger) segmentFiler {
	return segmentFiler{segment.NewFiler(dir, segmentFiles{fs.New(), host}), dir, logger, disk.NewDeleter()}
}

// Delete implements [types.SegmentFiler], in the background: raft-wal holds the log's lock until all
// segments that a snapshot covers are deleted. What is left when the process ends is deleted when
// the log is opened again.
func (f segmentFiler) Delete(baseIndex, id uint64) error {
	name := segment.FileName(types.SegmentInfo{BaseIndex: baseIndex, ID: id})
	f.deleting.Add(filepath.Join(f.dir, name), func() {
		if err := f.Filer.Delete(baseIndex, id); err != nil && !errors.Is(err, os.ErrNotExist) {
			f.logger.Error("an old segment of the log is left until the next start", "err", err)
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
	host *Host // may be nil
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
	// A process that was killed may have left an append without its sync, and this one will confirm it.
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

	host   *Host
	writes int             // since the last sync
	pooled journaledAppend // the last of them, if it is for the journal
}

func (s segmentFiles) open(f types.WritableFile, data *os.File, dir string) (types.WritableFile, error) {
	info, err := data.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &segmentFile{WritableFile: f, data: data, dir: dir, size: info.Size(), host: s.host}, nil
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
// The blocks of an allocated file count as unwritten. The first sync of each also waits for the
// file system's journal to note that it is written now. So a small append writes zeros ahead of
// itself, once for many that follow, whose syncs then take 0.7 of the time. What follows the last
// append reads as zeros either way.
func (f *segmentFile) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.WritableFile.WriteAt(p, offset)
	end := offset + int64(n)
	f.writes, f.pooled = f.writes+1, journaledAppend{offset, f.pooled.data[:0]}
	if f.host.pools(len(p)) {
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
		return f.host.journal.commit(f.data, f.pooled.offset, f.pooled.data)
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
	if f.host != nil {
		err = f.host.journal.forget(f.data)
	}
	return errors.Join(err, f.WritableFile.Close())
}
