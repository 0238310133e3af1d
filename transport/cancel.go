package transport

import (
	"context"
	"sync"
)

// kindCancel marks a frame that says that nobody waits for the request with its ID any more. It gets no reply.
const kindCancel Kind = 0

// MakeCancelable declares kinds of request that may be stopped at any point: if the context of [Transport.Call] ends before
// the reply comes, the context of the peer's handler ends too. Both nodes must declare the kind. Requests of other kinds pay
// nothing for this.
func (t *Transport) MakeCancelable(kinds ...Kind) {
	for _, kind := range kinds {
		t.cancelable[kind].Store(true)
	}
}

// openRequests are the cancelable requests of one connection that are being handled.
type openRequests struct {
	mu      sync.Mutex
	cancels map[uint64]context.CancelFunc // by ID
}

// open returns the context of a request, which lasts until [openRequests.end].
func (o *openRequests) open(ctx context.Context, id uint64) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cancels[id] = cancel
	return ctx
}

// end ends the context of a request, if it is open.
func (o *openRequests) end(id uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if cancel := o.cancels[id]; cancel != nil {
		delete(o.cancels, id)
		cancel()
	}
}
