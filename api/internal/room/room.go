// Package room provides [Room], a weighted semaphore for a bounded resource of requests: slots, or the bytes of a queue.
//
// Requests wait in the order of their arrival. Requests that have begun their work go before all others, so new work begins only
// with what the work in progress leaves over.
package room

import (
	"container/list"
	"sync"
	"time"
)

// Room is a weighted semaphore whose size may change. Its methods may be called from any goroutine.
//
// An amount that exceeds the size is granted when nothing else is taken.
type Room struct {
	mu           sync.Mutex
	size, taken  int
	begun, fresh list.List // of *waiter
}

type waiter struct {
	amount  int
	granted chan struct{} // closed when the amount is taken
}

// New returns an empty Room.
func New(size int) *Room { return &Room{size: size} }

// Take takes an amount for new work. It reports false if that takes longer than patience, and has then taken nothing.
func (r *Room) Take(amount int, patience time.Duration) bool {
	return r.take(&r.fresh, amount, patience)
}

// TakeAgain is [Room.Take] for work that has begun. It waits only for other such work.
func (r *Room) TakeAgain(amount int, patience time.Duration) bool {
	return r.take(&r.begun, amount, patience)
}

func (r *Room) take(line *list.List, amount int, patience time.Duration) bool {
	place := r.takeOrJoin(line, amount)
	if place == nil {
		return true
	}
	granted := place.Value.(*waiter).granted
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-granted:
		return true
	case <-timer.C:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	select {
	case <-granted:
		return true
	default:
	}
	line.Remove(place)
	r.grant() // the next one may need less
	return false
}

// Release gives back an amount that was taken.
func (r *Room) Release(amount int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.taken -= amount
	r.grant()
}

// Resize changes the size. What is taken stays taken.
func (r *Room) Resize(size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.size = size
	r.grant()
}

// Use is the state of a [Room] at one moment.
type Use struct{ Size, Taken, Waiting int }

// Use returns the present state.
func (r *Room) Use() Use {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Use{r.size, r.taken, r.begun.Len() + r.fresh.Len()}
}

// takeOrJoin returns nil if it has taken the amount at once, and otherwise a place at the end of the line.
func (r *Room) takeOrJoin(line *list.List, amount int) *list.Element {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.begun.Len() == 0 && line.Len() == 0 && r.fits(amount) {
		r.taken += amount
		return nil
	}
	return line.PushBack(&waiter{amount, make(chan struct{})})
}

// fits reports whether an amount may be taken now. The caller holds mu.
func (r *Room) fits(amount int) bool { return r.taken == 0 || r.taken+amount <= r.size }

// grant serves the waiters in order, up to the first whose amount does not fit. The caller holds mu.
func (r *Room) grant() {
	for _, line := range [...]*list.List{&r.begun, &r.fresh} {
		for line.Len() > 0 {
			first := line.Front().Value.(*waiter)
			if !r.fits(first.amount) {
				return
			}
			r.taken += first.amount
			line.Remove(line.Front())
			close(first.granted)
		}
	}
}
