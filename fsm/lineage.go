package fsm

import (
	"encoding/binary"
	"slices"

	"headcount/fsm/internal/table"
)

// Position says where a user goes when a shard splits: the first split goes by its highest bit, the splits of the
// two halves by the next one. A user with a 1 goes to the child.
type Position uint64

// PositionOf returns a user's position under [Config.HashKey].
func PositionOf(hashKey [16]byte, id []byte) Position {
	return positionOf(table.KeyOf(binary.LittleEndian.Uint64(hashKey[:8]), binary.LittleEndian.Uint64(hashKey[8:]), id))
}

// positionOf mixes the key, so that the users of a half are spread over all of its tables.
func positionOf(k table.Key) Position { return Position(mix(k.Lo)) }

// GoesToChild reports whether a user at this position goes to the child in a split that follows depth earlier splits.
func (p Position) GoesToChild(depth int) bool { return p<<depth>>63 == 1 }

// shardsMax bounds the numbers of shards, and so the splits of a lineage.
const shardsMax = 64

// cut is one split that a shard's users have gone through.
type cut struct {
	parent, child uint32
	index         uint64 // of its entry
	owed          uint64 // index of the parent's last entry with rows for PostgreSQL
}

// lineage says which users a shard has. It is immutable.
type lineage struct {
	cuts      []cut    // in order: those of the shards that it came from, then its own
	inherited int      // how many are not its own
	prefix    Position // its users' positions begin with len(cuts) bits of this
	children  uint64   // a bit for each
}

func newLineage(shard uint32, cuts []cut) lineage {
	l, holder := lineage{cuts: cuts}, shard
	for depth, c := range slices.Backward(cuts) {
		if c.child == holder {
			l.prefix |= 1 << (63 - depth)
			holder = c.parent
		}
		if c.parent == shard {
			l.children |= 1 << c.child
		} else {
			l.inherited++
		}
	}
	return l
}

// had reports whether a user was of this lineage after so many cuts.
func (l *lineage) had(k table.Key, depth int) bool {
	return depth == 0 || (positionOf(k)^l.prefix)>>(64-depth) == 0
}

func (l *lineage) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(l.cuts)))
	for _, c := range l.cuts {
		for _, v := range [...]uint64{uint64(c.parent), uint64(c.child), c.index, c.owed} {
			b = binary.AppendUvarint(b, v)
		}
	}
	return b
}

func (d *decoder) lineage(shard uint32) lineage {
	cuts := make([]cut, d.length(shardsMax-1))
	for i := range cuts {
		cuts[i] = cut{d.shard(), d.shard(), d.uvarint(), d.uvarint()}
	}
	return newLineage(shard, cuts)
}

func (d *decoder) shard() uint32 { return uint32(d.length(shardsMax - 1)) }

// Shape identifies the replacements and splits that a shard has applied. The answers of several shards can be added up only
// if their shapes are consistent.
type Shape struct {
	Replaced uint64 // the number of the last replacement applied
	Children uint64 // a bit for each shard that was split from this one
}

// HasChild reports whether the shard with the given number was split from the shard that has this shape.
func (s Shape) HasChild(shard int) bool { return s.Children>>shard&1 == 1 }

// Shape returns the machine's current shape. Neither field ever goes back, so if two calls return the same shape, everything
// read between them has that shape too.
func (m *Machine) Shape() Shape {
	b := m.lockBoard()
	defer b.RUnlock()
	return b.shape
}

// Owned reports whether the user still belonged to this shard after the splits up to a log index.
func (m *Machine) Owned(index uint64, id []byte) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l := &m.mu.state.lineage
	return l.had(m.mu.state.keyOf(id), l.depthAt(index))
}

// Depth returns how many splits had halved this shard's users at an index.
func (m *Machine) Depth(index uint64) int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.mu.state.lineage.depthAt(index)
}

func (l *lineage) depthAt(index uint64) int {
	depth := len(l.cuts)
	for depth > l.inherited && l.cuts[depth-1].index > index {
		depth--
	}
	return depth
}

// OutboxAfter returns, for each shard that held this shard's users earlier, the index up to which PostgreSQL must have that
// shard's outbox before it gets any entry of this outbox. Shards that owe nothing are left out.
func (m *Machine) OutboxAfter() map[uint32]uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	l, after := &m.mu.state.lineage, make(map[uint32]uint64)
	for _, c := range l.cuts[:l.inherited] {
		if c.owed > 0 {
			after[c.parent] = c.owed
		}
	}
	return after
}
