package logstore

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// writeBehind writes entries in the background, in the order in which they were accepted. Entries that
// arrive during a write share the next one (group commit).
//
// Invariant: the entries that are not durable are the end of the log.
type writeBehind struct {
	store func([]*raft.Log) error // makes entries durable; one call at a time. An error ends the process
	wake  chan struct{}           // says that there is work; capacity 1
	done  chan struct{}           // closed when run has returned

	first atomic.Uint64 // index of the first entry that is not durable; 0: all are

	mu struct {
		sync.Mutex
		waiting []*raft.Log // accepted, and not being written yet
		last    uint64      // index of the last entry accepted
	}
	written sync.Cond // first has changed; under mu
}

func newWriteBehind(store func([]*raft.Log) error) *writeBehind {
	w := &writeBehind{store: store, wake: make(chan struct{}, 1), done: make(chan struct{})}
	w.written.L = &w.mu
	go w.run()
	return w
}

// accept takes entries that follow the last ones, and returns before they are written.
func (w *writeBehind) accept(logs []*raft.Log) {
	w.mu.Lock()
	w.mu.waiting = append(w.mu.waiting, logs...)
	w.mu.last = logs[len(logs)-1].Index
	w.first.CompareAndSwap(0, logs[0].Index)
	w.mu.Unlock()
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run writes what was accepted, until close.
func (w *writeBehind) run() {
	defer close(w.done)
	for range w.wake {
		runtime.Gosched() // let the entries be sent first: a write to disk may block the processor that would send them
		w.mu.Lock()
		logs := w.mu.waiting
		w.mu.waiting = nil
		w.mu.Unlock()
		if len(logs) == 0 {
			continue
		}
		if w.store(logs) != nil {
			return // the process is ending, and these entries must never count as durable
		}
		w.mu.Lock()
		if len(w.mu.waiting) == 0 {
			w.first.Store(0)
		} else {
			w.first.Store(w.mu.waiting[0].Index)
		}
		w.mu.Unlock()
		w.written.Broadcast()
	}
}

// durable returns the highest index up to this one that is durable.
func (w *writeBehind) durable(index uint64) uint64 {
	if first := w.first.Load(); first != 0 && index >= first {
		return first - 1
	}
	return index
}

// wait waits until the entry at index is durable.
func (w *writeBehind) wait(index uint64) {
	if w.durable(index) == index {
		return
	}
	w.mu.Lock()
	for w.durable(index) != index {
		w.written.Wait()
	}
	w.mu.Unlock()
}

// waitAll waits until everything that was accepted so far is durable.
func (w *writeBehind) waitAll() {
	w.mu.Lock()
	last := w.mu.last
	w.mu.Unlock()
	w.wait(last)
}

// close writes the entries that are waiting, and stops. Nothing may be accepted afterwards.
func (w *writeBehind) close() {
	w.waitAll()
	close(w.wake)
	<-w.done
}
