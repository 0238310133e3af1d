package logstore

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"headcount/raftgroup/internal/disk"
)

// segmentMeta is raft-wal's list of the segments. The last one takes the appends.
//
// An append that fills that segment, or a truncation, seals it in its file. Then raft-wal updates the list
// and begins the next segment. If the process ended between the two steps, raft-wal (v0.4.2) would go on
// with a sealed segment, and the node could never write again. So Load finishes the change.
//
// Load also checks all segments, because raft-wal takes the first unreadable frame for the end of the log.
type segmentMeta struct {
	metadb.BoltMetaDB
	files    types.SegmentFiler
	options  walOptions
	failure  *firstFailure
	segments atomic.Pointer[[]types.SegmentInfo] // as they were last loaded or committed
}

// Load implements [types.MetaStore].
func (m *segmentMeta) Load(dir string) (types.PersistentState, error) {
	path := m.options.metaPath()
	if _, err := os.Stat(path); err == nil || m.options.control.copy(path) != nil {
		if err := m.options.control.mend(path, m.options.logger); err != nil {
			return types.PersistentState{}, err
		}
	}
	state, err := m.BoltMetaDB.Load(dir)
	if err != nil {
		return state, err
	}
	m.segments.Store(new(slices.Clone(state.Segments)))
	if state, err = m.withoutDamage(state); err != nil {
		return state, err
	}
	return m.finishSealing(state)
}

// CommitState implements [types.MetaStore].
func (m *segmentMeta) CommitState(state types.PersistentState) error {
	encoded, err := json.Marshal(state) // as raft-wal does
	if err != nil {
		return err
	}
	values := boltValues{metadb.MetaBucket: {metadb.MetaKey: encoded}, metadb.StableBucket: {}}
	if err := m.options.control.set(m.options.metaPath(), values); err != nil {
		return m.failure.note(err)
	}
	m.segments.Store(new(slices.Clone(state.Segments)))
	return m.failure.note(m.BoltMetaDB.CommitState(state))
}

// withoutDamage checks all segments. A damaged one that a snapshot covers is dropped, with all before it.
func (m *segmentMeta) withoutDamage(state types.PersistentState) (types.PersistentState, error) {
	keep, synced := 0, m.options.control.mark.index()
	if synced <= m.options.covered {
		synced = 0
	}
	for i, s := range state.Segments {
		path := filepath.Join(m.options.dir, segment.FileName(s))
		err := checkSegment(path, s, synced)
		switch {
		case err == nil:
		case !disk.IsDamage(err):
			return state, err
		case s.SealTime.IsZero() || s.MaxIndex > m.options.covered:
			return state, disk.Damagef("%s: %v", path, err)
		default:
			m.options.logger.Warn("the oldest part of the Raft log is damaged, and is deleted: a snapshot has the same data", "path", path, "error", err)
			keep = i + 1
		}
	}
	if keep == 0 {
		return state, nil
	}
	state.Segments = state.Segments[keep:]
	return state, m.CommitState(state)
}

// finishSealing finishes a change to the next segment.
func (m *segmentMeta) finishSealing(state types.PersistentState) (types.PersistentState, error) {
	if len(state.Segments) == 0 || !state.Segments[len(state.Segments)-1].SealTime.IsZero() {
		return state, nil
	}
	tail := &state.Segments[len(state.Segments)-1]
	w, err := m.files.RecoverTail(*tail)
	if errors.Is(err, os.ErrNotExist) {
		return state, nil // it is listed and has no file yet, which raft-wal creates
	}
	if err != nil {
		return state, err
	}
	sealed, _, err := w.Sealed()
	last := w.LastIndex()
	if err := errors.Join(err, w.Close()); err != nil || !sealed {
		return state, err
	}
	next := types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: last + 1, MinIndex: last + 1,
		SizeLimit: tail.SizeLimit, Codec: tail.Codec, CreateTime: time.Now(),
	}
	tail.SealTime, tail.MaxIndex = next.CreateTime, last
	state.Segments = append(state.Segments, next)
	state.NextSegmentID++
	return state, m.CommitState(state)
}
