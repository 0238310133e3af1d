package slab

import (
	"fmt"
	"unsafe"

	"golang.org/x/sys/unix"
)

// acquire maps memory. For huge pages, the mapping is aligned to a huge page: the kernel would put the mapping
// anywhere, and what lies across its ends is in ordinary pages.
func acquire(size int, huge bool) []byte {
	mapped := size
	if huge {
		mapped += hugePageBytes
	}
	p, err := unix.MmapPtr(-1, 0, nil, uintptr(mapped), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		panic(fmt.Sprintf("slab: out of memory: mapping %d bytes: %v", mapped, err))
	}
	if !huge {
		return unsafe.Slice((*byte)(p), size)
	}
	before := int(-uintptr(p) % hugePageBytes)
	unmap(p, before)
	unmap(unsafe.Add(p, before+size), hugePageBytes-before)
	b := unsafe.Slice((*byte)(unsafe.Add(p, before)), size)
	_ = unix.Madvise(b, unix.MADV_HUGEPAGE) // without them all works as well, slower
	return b
}

func release(b []byte) { unmap(unsafe.Pointer(unsafe.SliceData(b)), len(b)) }

func unmap(p unsafe.Pointer, size int) {
	if size == 0 {
		return
	}
	if err := unix.MunmapPtr(p, uintptr(size)); err != nil {
		panic(fmt.Sprintf("slab: unmapping %d bytes: %v", size, err))
	}
}

// Forget gives whole pages of an object back to the operating system. They stay usable, and their content is lost.
func Forget(pages []byte) {
	_ = unix.Madvise(pages, unix.MADV_DONTNEED) // if it fails, they are given back with their slab
}
