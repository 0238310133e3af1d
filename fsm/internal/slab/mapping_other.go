//go:build !linux

package slab

// Elsewhere the memory lies on Go's heap: correct, and larger between collections.
func acquire(size int, _ bool) []byte { return make([]byte, size) }

func release([]byte) {}

// Forget does nothing: the memory is on Go's heap, and is given back with its slab.
func Forget([]byte) {}
