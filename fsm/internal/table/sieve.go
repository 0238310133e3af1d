package table

import (
	"encoding/binary"
	"slices"
	"sync"
	"unsafe"
)

// The loops in this file run once for each membership of a shard, so every instruction counts. They have no branch that
// depends on the data.

// SieveUsers is how many users a sieve may have when it takes another leaf.
const SieveUsers = 1 << 10

const (
	setUsers = SieveUsers + LeafUsersMax + 1
	// The marks of a set take an odd number of lines, or those of all sets would compete for the same lines of the
	// cache. The usual size is enough for all but a rare leaf.
	marksBytesUsual = SieveUsers + 3*64
	marksBytesMax   = setUsers + 64
)

// Set is a bit for each user of a sieve.
type Set [setUsers / 64]uint64

// Sieve finds out which users of some leaves are in some segments. It numbers the users as it takes the leaves.
type Sieve struct {
	after  uint32   // only memberships that end after this bucket count
	leaves []Leaf   // the leaves that it has taken
	users  int      // the users of those leaves
	marks  []byte   // for each set, 1 for each user in it; a byte is written in fewer instructions than a bit
	stride int      // the bytes of marks that each set has
	offset []uint32 // in marks, by the number of a segment

	// Of the leaf that is being read. There are too few registers to keep these in variables.
	mask, buckets, segments, ended, segmentShift, userShift, width uint64
}

// sieves spares a scan of a few leaves the allocation of an offset for every segment.
var sieves = sync.Pool{New: func() any { return new(Sieve) }}

// NewSieve returns a sieve with so many sets, for leaves whose segments are below numbers, and whose memberships count
// if they end after a bucket.
func NewSieve(sets, numbers int, after uint32) *Sieve {
	s := sieves.Get().(*Sieve)
	// The segments that are in no set, and the memberships that do not count, share the first marks, which nobody reads.
	*s = Sieve{after: after, marks: zeroed(s.marks, (1+sets)*marksBytesUsual), stride: marksBytesUsual, offset: zeroed(s.offset, numbers)}
	return s
}

func zeroed[T any](old []T, length int) []T { return append(old[:0], make([]T, length)...) }

// Release gives the sieve's memory to a later one. The sieve must not be used again.
func (s *Sieve) Release() {
	s.leaves = nil
	sieves.Put(s)
}

// Watch makes a set collect the users of a segment. A set may have many segments, but a segment only one set.
func (s *Sieve) Watch(set int, segment uint32) { s.offset[segment] = uint32((1 + set) * s.stride) }

// Users returns how many users the sieve has.
func (s *Sieve) Users() int { return s.users }

// begin prepares for a leaf, and returns the offset at which its words end.
func (s *Sieve) begin(l Leaf) (end int) {
	h := l.header()
	s.mask, s.buckets, s.segments = h.mask(), h.bucketMask(), h.segmentMask()
	s.segmentShift, s.userShift, s.width = uint64(h.segmentShift), uint64(h.userShift), uint64(h.width)
	s.ended = min(uint64(max(int64(s.after)+1-int64(h.base), 0)), h.finite()) - 1 // -1 if all count
	return h.offset(int(h.words))
}

// Take marks the users of a leaf, which is not nil. The leaf must stay valid until Reset.
func (s *Sieve) Take(l Leaf) {
	if s.users > SieveUsers {
		panic("table: a sieve is full")
	}
	if s.users+l.Users() > s.stride {
		s.widen()
	}
	s.mark(l, unsafe.Pointer(&s.marks[s.users]))
	s.leaves, s.users = append(s.leaves, l), s.users+l.Users()
}

// widen makes room for the largest leaf.
func (s *Sieve) widen() {
	marks := make([]byte, len(s.marks)/s.stride*marksBytesMax)
	for set := range len(s.marks) / s.stride {
		copy(marks[set*marksBytesMax:], s.marks[set*s.stride:][:s.stride])
	}
	for segment, offset := range s.offset {
		s.offset[segment] = offset / uint32(s.stride) * marksBytesMax
	}
	s.marks, s.stride = marks, marksBytesMax
}

// mark reads four words before it writes their marks, because a processor may hold a load back until it knows the
// addresses of all earlier stores. The last word fills up the last four.
func (s *Sieve) mark(l Leaf, marks unsafe.Pointer) {
	width := int(l.header().width)
	for at, last := headerBytes, s.begin(l)-width; at <= last; at += 4 * width {
		a, b, c, d := l.load(at), l.load(min(at+width, last)), l.load(min(at+2*width, last)), l.load(min(at+3*width, last))
		ofA, ofB, ofC, ofD := s.markOf(marks, a), s.markOf(marks, b), s.markOf(marks, c), s.markOf(marks, d)
		*ofA, *ofB, *ofC, *ofD = true, true, true, true
	}
}

func (s *Sieve) markOf(marks unsafe.Pointer, word uint64) *bool {
	set := uint64(s.offset[word>>(s.segmentShift&63)&s.segments])
	counts := uint64(int64(s.ended-word&s.buckets) >> 63) // all bits, or none
	return (*bool)(unsafe.Add(marks, set&counts+word&s.mask>>(s.userShift&63)))
}

// Sample makes a bit set of the users who are in a sample.
func (s *Sieve) Sample(sample Sample, to *Set) {
	user, bits := uint(0), uint64(0)
	for _, l := range s.leaves {
		for _, low := range slices.Backward(l.keys()) {
			bits = bits>>1 | sample.topBit(low)
			if user++; user%64 == 0 {
				to[user/64-1] = bits
			}
		}
	}
	to[user/64] = bits >> (64 - user%64)
}

// Drain moves the users of a set into a bit set. It must be called for every set that is watched, before Reset.
func (s *Sieve) Drain(set int, to *Set) {
	marks := s.marks[(1+set)*s.stride:][:(s.users+63)&^63]
	for i := range len(marks) / 64 {
		some, bits := (*[64]byte)(marks[64*i:]), uint64(0)
		for j := 0; j < len(some); j += 8 {
			// The product has the lowest bits of the eight bytes in its highest byte.
			bits = bits>>8 | binary.LittleEndian.Uint64(some[j:j+8])*0x0102040810204080&(0xff<<56)
		}
		to[i] = bits
	}
	clear(marks)
}

// Count adds, to the count of each segment by its number, how many users of a bit set are in it.
func (s *Sieve) Count(users *Set, counts []int64) {
	in := s.marks[:s.users] // the marks that nobody reads serve as scratch
	for user := range in {
		in[user] = byte(users[user/64] >> (user % 64) & 1)
	}
	for _, l := range s.leaves {
		s.count(l, unsafe.Pointer(&in[0]), counts)
		in = in[l.Users():]
	}
}

func (s *Sieve) count(l Leaf, in unsafe.Pointer, counts []int64) {
	for at, end := headerBytes, s.begin(l); at < end; at += int(s.width) {
		word := l.load(at)
		add := int64(*(*byte)(unsafe.Add(in, word&s.mask>>(s.userShift&63))))
		if int64(word&s.buckets) <= int64(s.ended) {
			add = 0
		}
		counts[word>>(s.segmentShift&63)&s.segments] += add
	}
}

// Reset forgets the leaves.
func (s *Sieve) Reset() { s.leaves, s.users = s.leaves[:0], 0 }
