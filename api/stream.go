package api

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"sync"
	"time"

	"headcount/api/internal/quota"
	"headcount/node"
)

// replyStream answers with a body that takes long, and closes it. The stream must be [buffered], unless the node has only a few of
// its kind at once.
func (x *exchange) replyStream(contentType string, stream io.ReadCloser) {
	x.ctx.SetContentType(contentType)
	granted := x.grant
	granted.authorization = bytes.Clone(granted.authorization) // the stream outlives the handler
	body := &longBody{stream, x.ctx.Conn(), x.memory, x.server.options.WriteTimeout, granted}
	x.ctx.SetBodyStream(body, -1) // fasthttp closes it
}

// buffered is a stream that says how much memory it holds.
type buffered interface{ BufferBytes() int }

// longBody is a streamed reply whose write timeout applies to each piece, not to the whole. When its grant ends, the connection
// is closed before the last chunk, so that no client takes a part for the whole.
type longBody struct {
	io.ReadCloser
	conn    net.Conn
	memory  *quota.Account
	timeout time.Duration
	grant   grant
}

func (b *longBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err := b.grant.Check(); err != nil {
		return 0, fmt.Errorf("a download was cut off: %w", err)
	}
	if grown := b.bufferBytes() - b.memory.Held(); grown > 0 {
		b.memory.Force(grown)
	}
	_ = b.conn.SetWriteDeadline(time.Now().Add(b.timeout)) // fails if it is closed, as the writing will
	return n, err
}

// pieceBytes is how much of a stream is sent at once. fasthttp would make a system call for every 4 KiB.
const pieceBytes = 64 << 10

// SupportsBodyWriteTo implements [fasthttp.BodyWriterTo]. That takes a buffer which is not counted, so it is only for a stream of which
// the node has few, or which is counted with several times as much.
func (b *longBody) SupportsBodyWriteTo() bool {
	_, isCounted := b.ReadCloser.(buffered)
	return !isCounted || b.bufferBytes() >= 4*pieceBytes
}

// WriteTo implements [fasthttp.BodyWriterTo].
func (b *longBody) WriteTo(to io.Writer) (int64, error) {
	return io.CopyBuffer(to, struct{ io.Reader }{b}, make([]byte, pieceBytes))
}

func (b *longBody) bufferBytes() int {
	if stream, ok := b.ReadCloser.(buffered); ok {
		return stream.BufferBytes()
	}
	return 0
}

// downloadPatience is the lag from which a download loses its slot to another. It is longer than [quota.Patience], because more
// work is lost, and a client may pause to store a part.
const downloadPatience = 5 * time.Second

// downloadSlots are the holders of a resource of which the service has only a few, such as the connections for lists. Any goroutine
// may use it.
type downloadSlots struct {
	mu      sync.Mutex
	holders map[*quota.Account]chan struct{} // closed when the service has its slot back
}

// begin calls start. If the service is busy and a holder is slow, it evicts the slowest, and calls start again.
func (d *downloadSlots) begin(pool *quota.Pool, start func() error) error {
	err := start()
	if _, busy := errors.AsType[*node.Busy](err); !busy {
		return err
	}
	d.mu.Lock()
	released := d.holders[pool.EvictSlowest(maps.Keys(d.holders), downloadPatience)]
	d.mu.Unlock()
	if released == nil {
		return err
	}
	select {
	case <-released:
		return start()
	case <-time.After(waitMax):
		return err
	}
}

// hold makes a request a holder until the returned stream is closed.
func (d *downloadSlots) hold(account *quota.Account, stream io.ReadCloser) io.ReadCloser {
	released := make(chan struct{})
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.holders == nil {
		d.holders = map[*quota.Account]chan struct{}{}
	}
	d.holders[account] = released
	return heldDownload{stream, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.holders, account)
		close(released)
	}}
}

type heldDownload struct {
	io.ReadCloser
	release func()
}

func (h heldDownload) Close() error {
	defer h.release()
	return h.ReadCloser.Close()
}
