package histogram

import "headcount/fsm/internal/slab"

// widths is how many widths of numbers there are in blocks: width w is 2<<w bits.
const widths = 5

// Memory stores the histograms of one shard. Make one with [NewMemory].
type Memory struct {
	groups slab.Slab[group]

	blocks [widths]slab.Slab[uint64] // by width: a number of w bits takes w words for the 64 of a span
}

// NewMemory returns memory without histograms.
func NewMemory() *Memory {
	const chunkObjects = 1 << 15 // 512 KiB to 8 MiB
	m := &Memory{groups: slab.New[group](chunkObjects)}
	for width := range m.blocks {
		m.blocks[width] = slab.NewRuns[uint64](2<<width, chunkObjects)
	}
	return m
}

// Bytes returns how much memory the histograms have touched, in bytes.
func (m *Memory) Bytes() int64 {
	n := m.groups.Bytes()
	for width := range m.blocks {
		n += m.blocks[width].Bytes()
	}
	return n
}

// Used returns how much of [Memory.Bytes] is in use.
func (m *Memory) Used() int64 {
	n := m.groups.Used()
	for width := range m.blocks {
		n += m.blocks[width].Used()
	}
	return n
}

// words returns the numbers of a block.
func (m *Memory) words(c cell) []uint64 { return m.blocks[c.width()].Run(c.number()) }
