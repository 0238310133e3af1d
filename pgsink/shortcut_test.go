package pgsink

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAShortcutPausesLongerAfterEachFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s shortcut
		fail := func(wantSeconds int) {
			t.Helper()
			seconds := 0
			s.failed() // of two attempts at once
			for s.failed(); !s.isDue(); seconds++ {
				time.Sleep(time.Second)
			}
			if seconds != wantSeconds {
				t.Errorf("a pause of %d s, want %d", seconds, wantSeconds)
			}
		}
		for _, seconds := range []int{10, 20, 40, 80, 160, 320, 600, 600} {
			fail(seconds)
		}
		s.succeeded()
		fail(10)
	})
}
