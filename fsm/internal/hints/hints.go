// Package hints keeps lists of 32-bit numbers outside Go's heap. A list can only be appended to, read whole, and
// cleared. Appending writes one cache line, and clearing takes constant time.
//
// The state machine keeps a list for each small segment, with the first bits of its members' keys.
package hints

import "headcount/fsm/internal/slab"

const (
	blockHints  = 31
	blockBytes  = 4 * (1 + blockHints)
	chunkBlocks = 16 << 10 // one huge page
)

type block struct {
	next  uint32
	hints [blockHints]uint32
}

// List is a chain of blocks, of which all but the last are full. The zero List is empty.
type List struct {
	first, last uint32
	length      uint32
}

// Memory is what the lists of one shard lie in. Make one with [NewMemory].
type Memory struct {
	ListMax int // the length within which its owner keeps each list

	blocks slab.Slab[block]
	free   uint32 // a chain of the blocks of cleared lists
	held   int64  // blocks in lists
}

// NewMemory returns memory without lists.
func NewMemory(listMax int) *Memory {
	return &Memory{ListMax: listMax, blocks: slab.New[block](chunkBlocks)}
}

// Bytes returns how much memory the lists have touched, in bytes.
func (m *Memory) Bytes() int64 { return m.blocks.Bytes() }

// Used returns how much of [Memory.Bytes] is in use.
func (m *Memory) Used() int64 { return m.held * blockBytes }

func (m *Memory) alloc() (number uint32) {
	m.held++
	if number = m.free; number == 0 {
		number, _ = m.blocks.Alloc()
	} else {
		m.free = m.blocks.At(number).next
	}
	return number
}

// Len returns how many hints the list has.
func (l *List) Len() int { return int(l.length) }

// Add appends a hint.
func (l *List) Add(m *Memory, hint uint32) {
	at := l.length % blockHints
	if at == 0 {
		number := m.alloc()
		if l.length == 0 {
			l.first = number
		} else {
			m.blocks.At(l.last).next = number
		}
		l.last = number
	}
	m.blocks.At(l.last).hints[at] = hint
	l.length++
}

// AppendTo appends the hints to dst, in the order in which they were added.
func (l *List) AppendTo(m *Memory, dst []uint32) []uint32 {
	for number, left := l.first, l.Len(); left > 0; left -= blockHints {
		b := m.blocks.At(number)
		dst, number = append(dst, b.hints[:min(left, blockHints)]...), b.next
	}
	return dst
}

// Clear empties the list.
func (l *List) Clear(m *Memory) {
	if l.length > 0 {
		m.blocks.At(l.last).next, m.free = m.free, l.first
		m.held -= int64(l.length+blockHints-1) / blockHints
	}
	*l = List{}
}
