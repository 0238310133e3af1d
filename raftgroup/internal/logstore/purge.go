package logstore

import (
	"sync/atomic"

	"github.com/hashicorp/raft-wal/types"
)

// Deleting entries leaves their bytes in the files: in a segment that has later entries too, in the free pages of
// log.db, and in the journal. To be rid of them, delete the log up to [Store.FileEnd], and then call [Store.Scrub].

// FileEnd returns the index up to which the log must be deleted so that its files no longer hold any entry up to index. It
// returns 0 if those entries are gone already. The result may grow until the next append has returned.
func (s *Store) FileEnd(index uint64) (uint64, error) {
	first, last, err := bounds(s)
	switch {
	case err != nil || last == 0:
		return 0, err
	case s.wal != nil:
		return s.wal.segmentEnd(index, last), nil
	case first > index:
		return 0, nil
	}
	return min(index, last), nil
}

// Scrub removes what is left of deleted entries outside the segments. Segments are deleted in the background.
func (s *Store) Scrub() error {
	if s.wal != nil && s.wal.meta.options.journal != nil {
		if err := s.mustWrite(scrubs, "clearing the journal", s.wal.meta.options.journal.scrub); err != nil {
			return err
		}
	}
	return s.rewriteBolt()
}

// segmentEnd returns the last index of the last segment that begins at or before an index, or 0 if there is none. If
// that segment takes appends, it ends with the next.
func (w *walLog) segmentEnd(index, last uint64) (end uint64) {
	for _, s := range *w.meta.segments.Load() {
		switch {
		case s.BaseIndex > index:
		case s.SealTime.IsZero():
			w.files.ending.Store(s.ID + 1)
			end = last
		default:
			end = s.MaxIndex
		}
	}
	return end
}

// segmentWriter can end before it is full, which raft-wal does not offer. It asks after each append whether that has
// filled the segment, and begins the next one if so.
type segmentWriter struct {
	types.SegmentWriter
	id     uint64
	ending *atomic.Uint64
}

// Sealed implements [types.SegmentWriter].
func (w segmentWriter) Sealed() (sealed bool, indexStart uint64, err error) {
	if w.ending.Load() != w.id+1 {
		return w.SegmentWriter.Sealed()
	}
	indexStart, err = w.ForceSeal()
	return err == nil, indexStart, err
}

// Create implements [types.SegmentFiler].
func (f segmentFiler) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.Filer.Create(info)
	return segmentWriter{w, info.ID, f.ending}, f.failure.note(err)
}

// RecoverTail implements [types.SegmentFiler].
func (f segmentFiler) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.Filer.RecoverTail(info)
	return segmentWriter{w, info.ID, f.ending}, err
}
