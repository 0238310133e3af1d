package prefetch

import "testing"

// A prefetch changes nothing, and may be of anything.
func TestPrefetchChangesNothing(t *testing.T) {
	lines := new([8 * 64]byte)
	lines[7*64] = 5
	want := *lines
	Of(&lines[1])
	Of((*uint64)(nil))
	Bytes(lines[:])
	Bytes(lines[7*64:])
	if *lines != want {
		t.Errorf("memory has become %v", lines)
	}
}
