package importer

import (
	"context"
	"sync"
	"time"

	"headcount/internal/wait"
)

// An upload makes all records count as of the import's beginning, which is right for a list, even one that comes slowly through
// a pipe. The records of a stream are news when they are read, so they are written without an upload, and count as
// of then.

const streamSendEvery = time.Second

// sendInTime sends the records of a stream without waiting for a request to be full, until stop is called.
func (m *importer) sendInTime(ctx context.Context) (stop func()) {
	var sending sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	if m.o.Stream {
		sending.Go(func() {
			wait.Every(ctx, streamSendEvery, func() {
				m.turn.Lock()
				defer m.turn.Unlock()
				_ = m.window.close(nil) // the window keeps the error
			})
		})
	}
	return func() { cancel(); sending.Wait() }
}
