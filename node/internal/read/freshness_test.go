package read

import (
	"testing"

	"headcount/node/internal/mirror"
)

func TestAPlainCountStopsWaitingBeforeAMirrorTakesOldCounts(t *testing.T) {
	if readTimeout >= mirror.AgeTrustedFor {
		t.Errorf("a count waits for up to %v, but a mirror holds old counts back for only %v", readTimeout, mirror.AgeTrustedFor)
	}
}
