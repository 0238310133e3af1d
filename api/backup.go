package api

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"time"

	"headcount/api/internal/problem"
)

// getBackup streams a backup.
func (x *exchange) getBackup() {
	stream, err := x.server.service.Backup(x.read)
	if err != nil {
		x.failure(err, problem.Internal)
		return
	}
	x.replyStream("application/zstd", stream)
}

// replyStream answers with a body that takes long, and closes it.
func (x *exchange) replyStream(contentType string, stream io.ReadCloser) {
	x.ctx.SetContentType(contentType)
	granted := x.grant
	granted.authorization = bytes.Clone(granted.authorization)                                       // the stream outlives the handler
	x.ctx.SetBodyStream(&longBody{stream, x.ctx.Conn(), x.server.options.WriteTimeout, granted}, -1) // fasthttp closes it
}

// longBody is a streamed reply whose write timeout applies to each piece, not to the whole. When its grant ends, the connection
// is closed before the last chunk, so that no client takes a part for the whole.
type longBody struct {
	io.ReadCloser
	conn    net.Conn
	timeout time.Duration
	grant   grant
}

func (b *longBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err := b.grant.Check(); err != nil {
		return 0, fmt.Errorf("a download was cut off: %w", err)
	}
	_ = b.conn.SetWriteDeadline(time.Now().Add(b.timeout)) // fails if it is closed, as the writing will
	return n, err
}
