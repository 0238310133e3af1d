// Package arena allocates objects of any number of cache lines, without fragmentation.
//
// Objects of one size lie back to back in chunks of 64 KiB. When one is freed, the last object of that size moves
// into the gap, and its owner is told. So each size has at most one chunk that is not full, and an empty chunk serves
// any size next. A free list for each size would not do: the leaves of a table all grow at the same pace, and would
// leave behind one size after the other.
//
// The chunks are outside Go's heap (see package slab). The rare objects of more than 16 KiB are on it.
//
// An Arena is not safe for concurrent use, except for [Arena.At] beside other readers.
package arena

import (
	"math/bits"

	"headcount/fsm/internal/slab"
)

const (
	lineBytes     = 64
	chunkLineBits = 10
	chunkLines    = 1 << chunkLineBits
	smallLinesMax = chunkLines / 4

	chunksPerMapping = 32 // one huge page
)

// Ref names an object; 0 is none. It holds the number of a chunk and of a line in it, or else the large flag and an
// index.
type Ref uint32

const large Ref = 1 << 31

type chunk [chunkLines * lineBytes]byte

// class is the objects of one size.
type class struct {
	chunks []uint32 // all but the last are full
	last   int      // how many objects the last one has
}

// Arena holds objects. Make one with [New].
type Arena struct {
	chunks  slab.Slab[chunk]
	lines   []uint16                 // of each object, by the number of its chunk
	classes [smallLinesMax + 1]class // by lines
	spare   []uint32                 // empty chunks; the slab would clear them for each use
	trimmed int                      // how many of the first spare chunks the operating system has got back
	large   [][]byte

	smallBytes, largeBytes int64
}

// New returns an empty arena.
func New() *Arena { return &Arena{chunks: slab.New[chunk](chunksPerMapping), lines: []uint16{0}} }

// SizeFor returns the size of the object that Alloc makes for so many bytes: whole lines, and at most an eighth more.
func SizeFor(bytes int) int {
	lines := (bytes + lineBytes - 1) / lineBytes
	step := 1 << max(bits.Len(uint(lines-1))-4, 0)
	return (lines + step - 1) &^ (step - 1) * lineBytes
}

// At returns an object. It is valid until the next Free.
func (a *Arena) At(r Ref) []byte {
	if r&large != 0 {
		return a.large[r&^large]
	}
	number, from := uint32(r>>chunkLineBits), int(r%chunkLines)*lineBytes
	to := from + int(a.lines[number])*lineBytes
	return a.chunks.At(number)[from:to:to]
}

// Alloc returns an object of at least the given number of bytes, which must be positive. Its content is arbitrary.
func (a *Arena) Alloc(bytes int) Ref {
	size := SizeFor(bytes)
	lines := size / lineBytes
	if lines > smallLinesMax {
		a.large = append(a.large, make([]byte, size))
		a.largeBytes += int64(size)
		return large | Ref(len(a.large)-1)
	}
	c := &a.classes[lines]
	if len(c.chunks) == 0 || (c.last+1)*lines > chunkLines {
		c.chunks, c.last = append(c.chunks, a.newChunk(lines)), 0
	}
	c.last++
	a.smallBytes += int64(size)
	return c.lastRef(lines)
}

func (a *Arena) newChunk(lines int) (number uint32) {
	if n := len(a.spare); n > 0 {
		number, a.spare, a.trimmed = a.spare[n-1], a.spare[:n-1], min(a.trimmed, n-1)
	} else {
		if number, _ = a.chunks.Alloc(); number >= uint32(large>>chunkLineBits) {
			panic("arena: more than 128 GiB in one shard")
		}
		a.lines = append(a.lines, 0)
	}
	a.lines[number] = uint16(lines)
	return number
}

func (c *class) lastRef(lines int) Ref {
	return Ref(c.chunks[len(c.chunks)-1]<<chunkLineBits) | Ref((c.last-1)*lines)
}

// Free takes an object back. It reports whether another object has moved into its place. If so, r is that object's
// name from now on, and the caller must replace the old one.
func (a *Arena) Free(r Ref) (refilled bool) {
	if r&large != 0 {
		return a.freeLarge(int(r &^ large))
	}
	gap := a.At(r)
	lines := len(gap) / lineBytes
	c := &a.classes[lines]
	last := c.lastRef(lines)
	if last != r {
		copy(gap, a.At(last))
	}
	a.smallBytes -= int64(len(gap))
	if c.last--; c.last == 0 {
		a.spare = append(a.spare, uint32(last>>chunkLineBits))
		c.chunks, c.last = c.chunks[:len(c.chunks)-1], chunkLines/lines
	}
	return last != r
}

func (a *Arena) freeLarge(i int) (refilled bool) {
	last := len(a.large) - 1
	a.largeBytes -= int64(len(a.large[i]))
	a.large[i] = a.large[last]
	a.large[last] = nil
	a.large = a.large[:last]
	return i != last
}

// Used returns the bytes of all objects.
func (a *Arena) Used() int64 { return a.smallBytes + a.largeBytes }

// Bytes returns how much memory the arena holds. Chunks that were freed stay with it until [Arena.Trim].
func (a *Arena) Bytes() int64 {
	return a.chunks.Bytes() - int64(a.trimmed*len(chunk{})) + a.largeBytes
}

// Trim gives the memory of the empty chunks back to the operating system.
func (a *Arena) Trim() {
	for ; a.trimmed < len(a.spare); a.trimmed++ {
		slab.Forget(a.chunks.At(a.spare[a.trimmed])[:])
	}
}
