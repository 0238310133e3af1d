//go:build linux

package harness

import "testing"

func TestHarnessPortsAreFree(t *testing.T) {
	first, second := FreePorts(t, 40), FreePorts(t, 3)
	if !portsFree(first, 40) || !portsFree(second, 3) {
		t.Error("a port is taken")
	}
	if second >= first && second < first+40 {
		t.Errorf("ports from %d and from %d overlap", first, second)
	}
}
