// Package prefetch asks the processor to read memory before it is needed.
//
// A load that misses every cache stays in the processor's instruction window until the data arrives, and stalls later
// instructions once that window is full. A prefetch leaves the window as soon as it is issued.
//
// Go offers the instruction only to its runtime, so this package has it in assembly for amd64 and arm64. On other processors
// the functions do nothing.
package prefetch
