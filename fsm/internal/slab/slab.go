package slab

import (
	"math/bits"
	"unsafe"
)

// Slab hands out objects: one T each, or a run of them. Make one with [New] or [NewRuns].
type Slab[T any] struct {
	chunks []*T       // the first object of each
	memory []*mapping // of the chunks, which it keeps alive
	size   uintptr    // of an object, in bytes
	shift  uint       // a chunk holds 1<<shift objects
	mask   uint32     // 1<<shift - 1
	next   uint32     // the lowest number never handed out
	freed  uint32     // the object freed last, whose first word is the one freed before it
	held   int        // objects handed out and not freed
}

// New returns an empty slab that maps chunkObjects objects at a time, a power of two. Chunks of 2 MiB
// and more are in huge pages, which make random access faster.
func New[T any](chunkObjects int) Slab[T] { return NewRuns[T](1, chunkObjects) }

// NewRuns is like [New], but each object is a run of length Ts.
func NewRuns[T any](length, chunkObjects int) Slab[T] {
	var element T
	size := length * int(unsafe.Sizeof(element))
	if size < int(unsafe.Sizeof(uint32(0))) || chunkObjects&(chunkObjects-1) != 0 {
		panic("slab: objects of less than four bytes, or chunks not a power of two")
	}
	return Slab[T]{
		size: uintptr(size), shift: uint(bits.TrailingZeros(uint(chunkObjects))), mask: uint32(chunkObjects) - 1, next: 1,
	}
}

// At returns the object with this number, which must have been handed out: the first of its
// run.
func (s *Slab[T]) At(number uint32) *T {
	first := s.chunks[number>>(s.shift&31)] // which spares the compiler's check of the shift
	return (*T)(unsafe.Add(unsafe.Pointer(first), uintptr(number&s.mask)*s.size))
}

// Run returns the object with this number whole.
func (s *Slab[T]) Run(number uint32) []T {
	var element T
	return unsafe.Slice(s.At(number), s.size/unsafe.Sizeof(element))
}

// Alloc hands out an object, zeroed.
func (s *Slab[T]) Alloc() (number uint32, object *T) {
	s.held++
	if number = s.freed; number != 0 {
		object = s.At(number)
		s.freed = *nextFreed(object)
		clear(s.Run(number))
		return number, object
	}
	if int(s.next>>s.shift) == len(s.chunks) {
		m := mapBytes(s.chunkBytes(), s.inHugePages(len(s.chunks)))
		s.memory = append(s.memory, m)
		s.chunks = append(s.chunks, (*T)(unsafe.Pointer(unsafe.SliceData(m.bytes))))
	}
	number = s.next
	if s.next++; s.next == 0 {
		panic("slab: more than 2³² objects")
	}
	return number, s.At(number)
}

// Free takes an object back. Its number must not be used until it is handed out again.
func (s *Slab[T]) Free(number uint32) {
	s.held--
	*nextFreed(s.At(number)) = s.freed
	s.freed = number
}

// nextFreed is where a freed object keeps the number of the one freed before it.
func nextFreed[T any](object *T) *uint32 { return (*uint32)(unsafe.Pointer(object)) }

// inHugePages reports whether a chunk is in huge pages. A first chunk of one huge page is not: it
// may stay nearly empty.
func (s *Slab[T]) inHugePages(chunk int) bool {
	return s.chunkBytes() > hugePageBytes || s.chunkBytes() == hugePageBytes && chunk > 0
}

func (s *Slab[T]) chunkBytes() int { return int(s.size) << s.shift }

// End returns a number above every one handed out so far.
func (s *Slab[T]) End() uint32 { return s.next }

// Used returns how much memory the objects take that are handed out, in bytes.
func (s *Slab[T]) Used() int64 { return int64(s.held) * int64(s.size) }

// Bytes returns how much memory the slab has touched, in bytes: whole pages of the kind
// that it lies on. What was freed stays with the slab, for later objects.
func (s *Slab[T]) Bytes() int64 {
	if s.next == 1 {
		return 0
	}
	page := int64(pageBytes)
	if s.inHugePages(len(s.chunks) - 1) {
		page = hugePageBytes
	}
	touched := int64(s.next) * int64(s.size)
	return min((touched+page-1)/page*page, int64(len(s.chunks)*s.chunkBytes()))
}
