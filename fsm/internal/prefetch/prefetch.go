package prefetch

import "unsafe"

// Of begins to read the cache line in which *p begins. It reads nothing of it, so that p
// may point to anything, and others may be writing there.
func Of[T any](p *T) { line(unsafe.Pointer(p)) }

// Bytes begins to read all cache lines of b, which must not be empty and must begin at a cache line.
func Bytes(b []byte) { span(unsafe.Pointer(unsafe.SliceData(b)), uintptr(len(b))) }
