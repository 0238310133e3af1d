package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestABreakerPausesLongerAfterEachFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Breaker
		fail := func(wantSeconds int) {
			t.Helper()
			seconds := 0
			s.Failed() // of two attempts at once
			for s.Failed(); !s.Allows(); seconds++ {
				time.Sleep(time.Second)
			}
			if seconds != wantSeconds {
				t.Errorf("a pause of %d s, want %d", seconds, wantSeconds)
			}
		}
		for _, seconds := range []int{10, 20, 40, 80, 160, 320, 600, 600} {
			fail(seconds)
		}
		s.Succeeded()
		fail(10)
	})
}
