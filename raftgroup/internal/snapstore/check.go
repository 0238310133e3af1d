package snapstore

import (
	"fmt"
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
		switch checked, data, err := s.openState(meta.ID, !fresh); {
		case err == nil:
			s.intact = &openSnapshot{checked, data}
			s.covered.Store(checked.Index)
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

// indexInID returns the index of a snapshot by its name, which begins with the term and the index.
func indexInID(id string) (index uint64) {
	var term uint64
	if _, err := fmt.Sscanf(id, "%d-%d-", &term, &index); err != nil || strings.HasSuffix(id, unfinishedSuffix) {
		return 0
	}
	return index
}

// Intact returns the newest intact snapshot that [Open] found, or nil. Its file is kept open so that
// [Store.Open] need not verify it again. Once Store.Open or [Store.Release] has taken the file, the result is nil.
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
		s.logger.Warn("a damaged snapshot is deleted: the Raft log has the same data", "id", id)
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
