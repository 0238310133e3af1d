package transport

import (
	"sync"
	"sync/atomic"
)

// idleWorkersMax is how many goroutines wait for the next requests of one connection.
const idleWorkersMax = 8

// workers run the handlers of one connection. They are reused, because growing the stack of a new goroutine takes longer
// than a small request. One goroutine calls the methods.
type workers struct {
	next    chan func()
	idle    atomic.Int32
	running sync.WaitGroup
}

func newWorkers() *workers { return &workers{next: make(chan func())} }

// run has a handler called at once, and does not wait for it.
func (w *workers) run(handler func()) {
	select {
	case w.next <- handler:
	default:
		w.running.Go(func() {
			for handler != nil {
				handler()
				handler = nil // or an idle worker would keep the request in memory
				if w.idle.Add(1) <= idleWorkersMax {
					handler = <-w.next
				}
				w.idle.Add(-1)
			}
		})
	}
}

// dismiss has each worker end when its handler has returned.
func (w *workers) dismiss() { close(w.next) }
