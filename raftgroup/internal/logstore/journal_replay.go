package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headcount/internal/durable"
	"headcount/internal/wire"
	"headcount/raftgroup/internal/disk"
)

// ReplayJournal repeats the appends of the journal in a directory, and removes it. No group there may be
// open. If the journal is damaged, it repeats what it can and sets the file aside; the logs that needed it
// keep their marks. It may be interrupted and called again.
func ReplayJournal(dir string) error {
	path := filepath.Join(dir, journalFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil && !disk.IsDamage(err) {
		return err
	}
	frames, whole := intactFrames(data)
	if len(frames) > 0 {
		if err := replayFrames(dir, string(frames[0]), frames[1:], whole); err != nil {
			return fmt.Errorf("replaying %s: %w", path, err)
		}
	}
	if !whole {
		return durable.Rename(path, filepath.Join(dir, "damaged-"+journalFile))
	}
	return errors.Join(os.Remove(path), durable.SyncDir(dir))
}

// intactFrames returns the contents of a journal's frames, up to the first that is not intact, and whether
// the journal is undamaged. Only the last frame can be torn, because each is synced before the next is
// written. The first frame fits in one sector and cannot be torn, so a bad one is damage.
func intactFrames(data []byte) (contents [][]byte, whole bool) {
	whole = len(data) == journalBytes
	if len(data) < journalHeaderBytes {
		return nil, false
	}
	generation := data[8:journalHeaderBytes]
	for len(data) >= journalHeaderBytes {
		end := journalHeaderBytes + int64(binary.LittleEndian.Uint32(data[4:]))
		if end > int64(len(data)) || !bytes.HasPrefix(data[8:], generation) || crc32.Checksum(data[4:end], castagnoli) != binary.LittleEndian.Uint32(data) {
			return contents, whole && len(contents) > 0 && !bytes.Contains(data[journalHeaderBytes:], generation)
		}
		contents, data = append(contents, data[journalHeaderBytes:end]), data[end:]
	}
	return contents, whole
}

type journaledAppend struct {
	offset int64
	data   []byte
}

// replayFrames repeats the appends in frames. If the journal is whole, it removes the marks of the logs
// that have received all of theirs.
func replayFrames(dir, name string, frames [][]byte, whole bool) error {
	appends := make(map[string][]journaledAppend) // by segment
	for _, content := range frames {
		for f := (wire.Reader{Rest: content}); len(f.Rest) > 0; {
			segment := f.Text()
			appends[segment] = append(appends[segment], journaledAppend{int64(f.Number()), f.Bytes()})
		}
	}
	failed := make(map[string]bool) // directories of logs
	for segment, all := range appends {
		path := filepath.Join(dir, segment)
		if err := repeatAppends(path, all); disk.IsDamage(err) {
			failed[filepath.Dir(path)] = true
		} else if err != nil {
			return err
		}
	}
	marks, err := fs.Glob(os.DirFS(dir), "*/wal/"+journalMark+name)
	for _, mark := range marks {
		if log := filepath.Join(dir, filepath.Dir(mark)); whole && !failed[log] {
			err = errors.Join(err, unmark(log, name))
		}
	}
	return err
}

func repeatAppends(path string, appends []journaledAppend) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	for i := 0; i < len(appends) && err == nil; i++ {
		_, err = file.WriteAt(appends[i].data, appends[i].offset)
	}
	return errors.Join(err, disk.Fdatasync(file), file.Close())
}

func unmark(dir, name string) error {
	err := os.Remove(filepath.Join(dir, journalMark+name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, durable.SyncDir(dir))
}

// checkUnmarked fails with a [disk.Damage] if the log in a directory needs a journal that was not replayed.
func checkUnmarked(dir string) error {
	entries, err := os.ReadDir(dir)
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), journalMark) }) {
		return disk.Damagef("%s may lack its last entries: the file %s beside the groups is damaged or gone", dir, journalFile)
	}
	return err
}
