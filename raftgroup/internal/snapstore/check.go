package snapstore

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"headcount/raftgroup/internal/disk"
)

// findIntact finds the newest intact snapshot. It notes as damaged those that are newer, and all whose
// meta.json is unreadable, which Raft's store does not list.
func (s *Store) findIntact(fresh bool) error {
	readable, err := s.List() // newest first
	if err != nil {
		return err
	}
	listed := make(map[string]bool)
	for _, meta := range readable {
		listed[meta.ID] = true
		if s.intact != nil {
			continue
		}
		err := s.checkMeta(meta.ID, meta.Index, meta.Term)
		if err == nil {
			err = s.openIntact(meta, fresh)
		}
		switch {
		case err == nil:
		case disk.IsDamage(err):
			s.damaged = append(s.damaged, meta.ID)
		default:
			return err
		}
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if indexInID(e.Name()) > 0 && !listed[e.Name()] {
			s.damaged = append(s.damaged, e.Name())
		}
	}
	return nil
}

func (s *Store) openIntact(meta *raft.SnapshotMeta, fresh bool) (err error) {
	var data io.ReadCloser
	if fresh {
		data, err = os.Open(filepath.Join(s.dir, meta.ID, stateFile))
	} else {
		meta, data, err = s.files.Open(meta.ID) // it verifies the checksum of the state
	}
	if err == nil {
		s.intact = &openSnapshot{meta, data}
		s.covered.Store(meta.Index)
	}
	return err
}

// indexInID returns the index of a snapshot by its name, which begins with the term and the index.
func indexInID(id string) (index uint64) {
	var term uint64
	if _, err := fmt.Sscanf(id, "%d-%d-", &term, &index); err != nil || strings.HasSuffix(id, unfinishedSuffix) {
		return 0
	}
	return index
}

// Intact returns the newest intact snapshot that [Open] found, or nil. Its file is kept open so that
// [Store.Open] need not verify it again. Once that or [Store.Release] has taken it, the result is nil.
func (s *Store) Intact() *raft.SnapshotMeta {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.intact == nil {
		return nil
	}
	return s.intact.meta
}

// Release closes the file of the [Store.Intact] snapshot, unless somebody has opened it.
func (s *Store) Release() error {
	if intact := s.takeIntact(""); intact != nil {
		return intact.data.Close()
	}
	return nil
}

// Damaged returns the ID of one of the damaged snapshots that [Open] found, and the highest index that
// any of them reached. Both are zero if there are none.
func (s *Store) Damaged() (id string, reached uint64) {
	if len(s.damaged) == 0 {
		return "", 0
	}
	for _, id := range s.damaged {
		reached = max(reached, indexInID(id))
	}
	return s.damaged[0], reached
}

// RemoveDamaged removes the damaged snapshots. The caller has made sure that the log has their entries.
func (s *Store) RemoveDamaged() error {
	for _, id := range s.damaged {
		s.logger.Warn("a snapshot is damaged and goes: the log has what was in it", "id", id)
		if err := os.RemoveAll(filepath.Join(s.dir, id)); err != nil {
			return err
		}
	}
	return nil
}

// takeIntact hands out the intact snapshot, once, if it has this ID. "" stands for any ID.
func (s *Store) takeIntact(id string) *openSnapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	intact := s.intact
	if intact == nil || id != "" && id != intact.meta.ID {
		return nil
	}
	s.intact = nil
	return intact
}

// metaSum returns the line that follows the JSON in a snapshot's meta.json. Raft ignores it, and its own
// checksum covers only the state.
func metaSum(meta []byte) []byte {
	return fmt.Appendf(nil, "crc32c %08x\n", crc32.Checksum(meta, crc32.MakeTable(crc32.Castagnoli)))
}

// sealMeta appends the checksum to meta.json. If the process is killed first, the snapshot is still
// valid, like those of versions that wrote no checksum.
func (s *Store) sealMeta(id string) error {
	path := filepath.Join(s.dir, id, metaFile)
	meta, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.Write(metaSum(meta))
	return errors.Join(err, disk.Fdatasync(file), file.Close())
}

func (s *Store) checkMeta(id string, index, term uint64) error {
	data, err := os.ReadFile(filepath.Join(s.dir, id, metaFile))
	if err != nil {
		return err
	}
	end := bytes.IndexByte(data, '\n') + 1
	sum := metaSum(data[:end])
	if !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", term, index)) || len(data) == end+len(sum) && !bytes.Equal(data[end:], sum) {
		return fmt.Errorf("%s of snapshot %s is damaged", metaFile, id)
	}
	return nil
}
