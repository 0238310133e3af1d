package importer

import (
	"testing"
	"testing/synctest"
	"time"

	"headcount/client"
)

// The import could send a million records a second. A linearizable list waits for the copy for five seconds.
func TestThePaceKeepsACopyOfAnySpeedBusyAndClose(t *testing.T) {
	const step, steps = 10 * time.Millisecond, 6000
	for _, perSecond := range []int64{15_000, 30_000, 100_000, 500_000} {
		synctest.Test(t, func(t *testing.T) {
			var p pace
			var copied int64
			var longest time.Duration
			for range steps {
				if !p.isAhead() {
					p.note(client.Version{}, 10_000)
				}
				time.Sleep(step)
				copied = min(copied+perSecond/int64(time.Second/step), p.sent)
				for len(p.pending) > 0 && p.pending[0].records <= copied {
					longest = max(longest, time.Since(p.pending[0].at))
					p.heard(p.pending[:1], client.CopyDone)
				}
			}
			if could := perSecond * int64(step*steps/time.Second); copied < could*99/100 || longest > 4500*time.Millisecond {
				t.Errorf("at %d records/s, %d of %d were copied, and one waited %v", perSecond, copied, could, longest)
			}
		})
	}
}
