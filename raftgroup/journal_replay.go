package raftgroup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"headcount/internal/durable"
	"headcount/internal/fields"
)

// replayJournal repeats the appends of the journal in a directory, none of whose groups is open, and removes it.
// One that is damaged it only removes: the logs that need it keep their marks. It may be interrupted and called again.
func replayJournal(dir string) error {
	path := filepath.Join(dir, journalFile)
	data, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil && !isDamage(err) {
		return err
	}
	if frames := intactFrames(data); err == nil && len(frames) > 0 {
		if err := replayFrames(dir, string(frames[0]), frames[1:]); err != nil {
			return fmt.Errorf("replaying %s: %w", path, err)
		}
	}
	return errors.Join(os.Remove(path), durable.SyncDir(dir))
}

// intactFrames returns the contents of a journal's frames, or nil if it is damaged. Only its last frame may be torn:
// the next is written after that was synced.
func intactFrames(data []byte) (contents [][]byte) {
	if len(data) != journalBytes {
		return nil
	}
	generation := data[8:journalHeaderBytes]
	for len(data) >= journalHeaderBytes {
		end := journalHeaderBytes + int64(binary.LittleEndian.Uint32(data[4:]))
		if end > int64(len(data)) || !bytes.HasPrefix(data[8:], generation) || crc32.Checksum(data[4:end], castagnoli) != binary.LittleEndian.Uint32(data) {
			if bytes.Contains(data[journalHeaderBytes:], generation) {
				return nil
			}
			break
		}
		contents, data = append(contents, data[journalHeaderBytes:end]), data[end:]
	}
	return contents
}

type journaledAppend struct {
	offset int64
	data   []byte
}

func replayFrames(dir, name string, frames [][]byte) error {
	appends := make(map[string][]journaledAppend) // by segment
	for _, content := range frames {
		for f := (fields.Reader{Rest: content}); len(f.Rest) > 0; {
			segment := f.Text()
			appends[segment] = append(appends[segment], journaledAppend{int64(f.Number()), f.Bytes()})
		}
	}
	for segment, all := range appends {
		if err := repeatAppends(filepath.Join(dir, segment), all); err != nil && !errors.Is(err, os.ErrNotExist) { // its group will miss it
			return err
		}
	}
	groups, err := os.ReadDir(dir)
	for _, group := range groups {
		if group.IsDir() {
			err = errors.Join(err, unmark(filepath.Join(dir, group.Name(), "wal"), name))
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
	return errors.Join(err, fdatasync(file), file.Close())
}

func unmark(dir, name string) error {
	err := os.Remove(filepath.Join(dir, journalMark+name))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, durable.SyncDir(dir))
}

// checkUnmarked fails with a [Damage] if the log in a directory needs a journal that was not replayed.
func checkUnmarked(dir string) error {
	entries, err := os.ReadDir(dir)
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), journalMark) }) {
		return damaged("%s may lack its last entries: the file %s beside the groups is damaged or gone", dir, journalFile)
	}
	return err
}
