//go:build linux

package harness

import (
	"testing"

	"headcount/internal/testenv"
)

func TestHarnessPortsAreFree(t *testing.T) {
	first, second := FreePorts(t, 40), FreePorts(t, 3)
	if !testenv.PortsFree(first, 40) || !testenv.PortsFree(second, 3) {
		t.Error("a port is taken")
	}
	if second >= first && second < first+40 {
		t.Errorf("ports from %d and from %d overlap", first, second)
	}
}
