package raftgroup

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"headcount/raftgroup/internal/disk"
)

// findIntact finds the newest snapshot that is intact, and what is damaged among the others: those
// after it, and all whose meta.json is unreadable, which Raft's store does not list.
func (s *snapshotStore) findIntact() error {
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
			err = s.openIntact(meta.ID)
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

func (s *snapshotStore) openIntact(id string) error {
	meta, data, err := s.FileSnapshotStore.Open(id) // it reads all, and compares the checksum
	if err == nil {
		s.intact = &openSnapshot{meta, data}
		s.newest.Store(meta.Index)
	}
	return err
}

// indexInID returns the index of a snapshot by its name, which begins with the term and the index.
func indexInID(id string) (index uint64) {
	var term uint64
	if _, err := fmt.Sscanf(id, "%d-%d-", &term, &index); err != nil || strings.HasSuffix(id, unfinishedSnapshot) {
		return 0
	}
	return index
}

// covered returns the index up to which the newest intact snapshot has everything.
func (s *snapshotStore) covered() uint64 {
	if s.intact == nil {
		return 0
	}
	return s.intact.meta.Index
}

// reached returns the highest index that a damaged snapshot had.
func (s *snapshotStore) reached() (index uint64) {
	for _, id := range s.damaged {
		index = max(index, indexInID(id))
	}
	return index
}

// removeDamaged removes the damaged snapshots: the log has what was in them.
func (s *snapshotStore) removeDamaged() error {
	for _, id := range s.damaged {
		s.logger.Warn("a snapshot is damaged and goes: the log has what was in it", "id", id)
		if err := os.RemoveAll(filepath.Join(s.dir, id)); err != nil {
			return err
		}
	}
	return nil
}

func (s *snapshotStore) takeIntact(id string) *openSnapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	intact := s.intact
	if intact == nil || id != "" && id != intact.meta.ID {
		return nil
	}
	s.intact = nil
	return intact
}

// metaSum is a line behind the JSON in a snapshot's meta.json, which Raft does not read: its own
// checksum is of the state alone.
func metaSum(meta []byte) []byte {
	return fmt.Appendf(nil, "crc32c %08x\n", crc32.Checksum(meta, castagnoli))
}

// sealMeta adds the checksum. Without it, after a kill, the snapshot is as good as older ones.
func (s *snapshotStore) sealMeta(id string) error {
	path := filepath.Join(s.dir, id, snapshotMetaFile)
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

func (s *snapshotStore) checkMeta(id string, index, term uint64) error {
	data, err := os.ReadFile(filepath.Join(s.dir, id, snapshotMetaFile))
	if err != nil {
		return err
	}
	end := bytes.IndexByte(data, '\n') + 1
	sum := metaSum(data[:end])
	if !strings.HasPrefix(id, fmt.Sprintf("%d-%d-", term, index)) || len(data) == end+len(sum) && !bytes.Equal(data[end:], sum) {
		return fmt.Errorf("%s of snapshot %s is damaged", snapshotMetaFile, id)
	}
	return nil
}
