package wait

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestWorkersRunAllAtOnceAndFewStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		w := NewWorkers(done, 2)
		for range 2 {
			var begun atomic.Int32
			finish := make(chan struct{})
			for range 10 {
				w.Go(func() {
					begun.Add(1)
					<-finish
				})
			}
			synctest.Wait()
			if begun.Load() != 10 || w.idle.Load() != 0 {
				t.Errorf("%d of 10 functions run, and %d workers are idle", begun.Load(), w.idle.Load())
			}
			close(finish)
			synctest.Wait()
			if w.idle.Load() != 2 {
				t.Errorf("%d workers have stayed, want 2", w.idle.Load())
			}
		}
		close(done)
		w.Running.Wait()
	})
}
