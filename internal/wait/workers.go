package wait

import (
	"sync"
	"sync/atomic"
)

// Workers run short functions concurrently. Their goroutines are reused, because growing the stack of a new goroutine takes
// longer than a small request. The zero value keeps no idle goroutines.
type Workers struct {
	Running sync.WaitGroup // the goroutines

	next    chan func()
	done    <-chan struct{}
	idle    atomic.Int32
	idleMax int32
}

// NewWorkers returns workers of which up to idleMax wait for more work, until done is closed.
func NewWorkers(done <-chan struct{}, idleMax int32) *Workers {
	return &Workers{next: make(chan func()), done: done, idleMax: idleMax}
}

// Go starts f at once in another goroutine, and does not wait for it.
func (w *Workers) Go(f func()) {
	select {
	case w.next <- f:
	default:
		w.Running.Go(func() {
			for f != nil {
				f()
				f = nil // or an idle worker would keep its memory
				f = w.await()
			}
		})
	}
}

// await returns the next function, or nil if the worker is to end.
func (w *Workers) await() func() {
	defer w.idle.Add(-1)
	if w.idle.Add(1) > w.idleMax {
		return nil
	}
	select {
	case f := <-w.next:
		return f
	case <-w.done:
		return nil
	}
}
