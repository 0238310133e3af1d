package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"headcount/fsm/internal/table"
)

// The versions of a snapshot. The first is written until an op was applied that programs which read no
// other do not know.
const (
	snapshotVersion  = 5
	snapshotExtended = 6 // adds the number of the last replacement, seeds, suppressed users and frameEmptied
	snapshotSplit    = 7 // adds the lineage, once there was a split
	snapshotPrepared = 8 // a child's first: the members as they came and changed, then version 7 without members
)

// The kinds of frame, in the order in which they come.
const (
	frameHeader  = 'H'
	frameSegment = 'S' // its number in this snapshot, how many members it has, its seed (version 6), its title
	frameMembers = 'M' // runs of members: number of the segment, how many, the members
	frameChanges = 'C' // the same, for members that replace earlier ones; bucket 0 removes one
	frameEmptied = 'D' // buckets, and the sums of the digests that emptied segments left in them
	frameOrigin  = 'O'
	frameOutbox  = 'P' // a block; the last may be the open one
	frameHistory = 'T'
	frameEnd     = 'E' // how many of each there were, and the digest
)

const (
	emptiedBytes    = 4 + 8 // bucket, sum
	emptiedPerFrame = 4096
)

// snapshot is the state at one index: views of the table, and copies of the rest.
type snapshot struct {
	machine  *Machine
	views    []view // nil once released
	pace     *pacer // nil: at full speed
	header   []byte
	segments []heldSegment // largest first
	origins  map[string]origin
	outbox   []outboxBlock
	history  []keptPoint
	members  int64
	digest   uint64
	// watermark is the one of the snapshot's index: members at or below it are
	// left out.
	watermark uint32

	extended bool
	emptied  bucketSums        // see emptySegment
	seeds    map[uint32]uint64 // of emptied segments that are not swept yet, by number
}

type heldSegment struct {
	number   uint32
	stored   int64
	seed     uint64
	extended bool // the seed is written
	title    string
}

// Snapshot takes a snapshot without copying memberships: Apply keeps what it overwrites until
// that part of the table has been persisted.
// It implements [raft.FSM].
func (m *Machine) Snapshot() (raft.FSMSnapshot, error) { return m.snapshot(), nil }

// PacedSnapshot is like [Machine.Snapshot], but its Persist yields to writes. It takes longer, so Apply keeps more.
func (m *Machine) PacedSnapshot() raft.FSMSnapshot {
	s := m.snapshot()
	s.pace = newPacer(m, new(sync.Mutex))
	return s
}

func (m *Machine) snapshot() *snapshot {
	m.mu.Lock()
	defer m.mu.Unlock()
	st := m.mu.state
	s := &snapshot{
		machine:   m,
		views:     m.openViews(table.Everything, 0),
		header:    m.header(),
		segments:  make([]heldSegment, 0, len(st.segments)),
		origins:   make(map[string]origin, len(st.origins)),
		outbox:    st.outbox.blocks(),
		history:   slices.Clone(st.history),
		members:   st.members,
		digest:    st.digest(),
		watermark: st.watermark,
		extended:  st.extended,
		emptied:   st.emptied.clone(),
		seeds:     make(map[uint32]uint64),
	}
	for _, seg := range st.numbered {
		switch {
		case seg == nil:
		case seg.stage == inUse:
			s.segments = append(s.segments, heldSegment{seg.number, seg.stored, seg.seed, s.extended, seg.title})
		default:
			s.seeds[seg.number] = seg.seed
		}
	}
	for name, o := range st.origins {
		c := *o
		c.statuses = slices.Clone(o.statuses)
		s.origins[name] = c
	}
	return s
}

func (m *Machine) header() []byte {
	st := m.mu.state
	b := []byte{snapshotVersion}
	if st.extended {
		b[0] = snapshotExtended
	}
	b = m.config.append(b)
	for _, v := range [...]uint64{
		st.index, uint64(st.time), uint64(st.watermark), uint64(st.lastTick),
		st.outbox.acked, st.outbox.dropped, st.outbox.copying, st.outbox.reach,
	} {
		b = binary.AppendUvarint(b, v)
	}
	if st.extended {
		b = binary.AppendUvarint(b, st.replaced)
	}
	if len(st.lineage.cuts) > 0 {
		b[0] = snapshotSplit
		b = st.lineage.append(b)
	}
	return st.settings.append(b)
}

func (c Config) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(c.Shard))
	b = append(b, c.Incarnation[:]...)
	b = append(b, c.HashKey[:]...)
	b = binary.AppendUvarint(b, uint64(c.BucketSeconds))
	b = binary.AppendUvarint(b, uint64(c.BlockBytes))
	return binary.AppendUvarint(b, uint64(c.Born))
}

// Persist writes the snapshot. It implements [raft.FSMSnapshot].
func (s *snapshot) Persist(sink raft.SnapshotSink) error {
	err := s.writeTo(sink)
	if err != nil {
		_ = sink.Cancel() // if it fails too, that came of err
	} else {
		err = sink.Close()
	}
	if err != nil {
		return fmt.Errorf("writing the snapshot of shard %d: %w", s.machine.config.Shard, err)
	}
	return nil
}

func (s *snapshot) writeTo(w io.Writer) error {
	f := newFrameWriter(w)
	if err := s.write(f); err != nil {
		return err
	}
	return f.w.Flush()
}

func (s *snapshot) write(f *frameWriter) error {
	if err := s.writeHead(f); err != nil {
		return err
	}
	if err := s.writeMembers(f); err != nil {
		return err
	}
	if err := s.writeEmptied(f); err != nil {
		return err
	}
	return s.writeTail(f)
}

// writeHead writes the header and the segments.
func (s *snapshot) writeHead(f *frameWriter) error {
	if err := f.frame(frameHeader, s.header); err != nil {
		return err
	}
	// The largest come first, which lets the releases that had a table for each segment restore sooner.
	slices.SortFunc(s.segments, func(a, b heldSegment) int {
		return cmp.Or(cmp.Compare(b.stored, a.stored), cmp.Compare(a.title, b.title))
	})
	for _, seg := range s.segments {
		if err := f.frame(frameSegment, seg.append(nil)); err != nil {
			return err
		}
	}
	return nil
}

// writeTail writes what follows the members.
func (s *snapshot) writeTail(f *frameWriter) error {
	for _, name := range slices.Sorted(maps.Keys(s.origins)) {
		if err := f.frame(frameOrigin, appendOrigin(nil, name, s.origins[name])); err != nil {
			return err
		}
	}
	for i := range s.outbox {
		if err := f.frame(frameOutbox, s.outbox[i].read()); err != nil {
			return err
		}
	}
	for _, p := range s.history {
		if err := f.frame(frameHistory, p.append(nil)); err != nil {
			return err
		}
	}
	var end []byte
	for _, n := range [...]int{len(s.segments), int(s.members), len(s.origins), len(s.outbox), len(s.history)} {
		end = binary.AppendUvarint(end, uint64(n))
	}
	return f.frame(frameEnd, binary.LittleEndian.AppendUint64(end, s.digest))
}

func (s *snapshot) writeEmptied(f *frameWriter) error {
	var buf []byte
	for bucket, sum := range s.emptied.all() {
		buf = binary.LittleEndian.AppendUint32(buf, bucket)
		buf = binary.LittleEndian.AppendUint64(buf, sum)
		if len(buf) == emptiedPerFrame*emptiedBytes {
			if err := f.frame(frameEmptied, buf); err != nil {
				return err
			}
			buf = buf[:0]
		}
	}
	if len(buf) == 0 {
		return nil
	}
	return f.frame(frameEmptied, buf)
}

// Release lets Apply write without keeping what it overwrites. It implements [raft.FSMSnapshot].
func (s *snapshot) Release() {
	for _, v := range s.views {
		v.close()
	}
	s.views = nil
}

func (s heldSegment) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(s.number))
	b = binary.AppendUvarint(b, uint64(s.stored))
	if s.extended {
		b = binary.LittleEndian.AppendUint64(b, s.seed)
	}
	return append(b, s.title...)
}

func appendOrigin(b []byte, name string, o origin) []byte {
	b = append(b, byte(len(name)))
	b = append(b, name...)
	for _, v := range [...]uint64{o.epoch, o.sequence, o.index, uint64(len(o.statuses))} {
		b = binary.AppendUvarint(b, v)
	}
	for _, s := range o.statuses {
		b = append(b, byte(s))
	}
	return b
}

func (p HistoryPoint) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(p.At))
	b = binary.AppendUvarint(b, uint64(len(p.Titles)))
	for i, title := range p.Titles {
		b = append(b, byte(len(title)))
		b = append(b, title...)
		b = binary.AppendUvarint(b, uint64(p.Counts[i]))
	}
	return b
}
