package slab

import (
	"runtime"
	"unsafe"
)

const (
	pageBytes     = 4 << 10
	hugePageBytes = 2 << 20
)

// mapping is memory outside Go's heap. It is given back when nothing refers to the
// mapping any more.
type mapping struct {
	bytes   []byte
	cleanup runtime.Cleanup
}

// mapBytes returns size bytes of zeros, in huge pages if the kernel has them. It panics when
// there is no memory left, as the Go runtime does.
func mapBytes(size int, huge bool) *mapping {
	m := &mapping{bytes: acquire(size, huge)}
	m.cleanup = runtime.AddCleanup(m, release, m.bytes)
	return m
}

// arrayHeapMax is the size below which an [Array] lies in Go's heap, where it needs no whole pages.
const arrayHeapMax = 4 * pageBytes

// Array is a run of Ts without pointers that has memory of its own. All is valid for as long as the Array is reachable.
type Array[T any] struct {
	All    []T
	memory *mapping // nil: in the heap
}

// NewArray returns a zeroed array of at least length elements.
func NewArray[T any](length int) Array[T] {
	size := int(unsafe.Sizeof(*new(T)))
	if length*size < arrayHeapMax {
		return Array[T]{All: make([]T, length)}
	}
	m := mapBytes((length*size+pageBytes-1)/pageBytes*pageBytes, false)
	return Array[T]{unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(m.bytes))), len(m.bytes)/size), m}
}

// Free gives the memory back at once: the garbage collector does not know its size.
func (a Array[T]) Free() {
	if m := a.memory; m != nil {
		m.cleanup.Stop()
		release(m.bytes)
	}
}
