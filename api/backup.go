package api

import (
	"io"
	"net"
	"time"
)

// getBackup streams a backup.
func (x *exchange) getBackup() {
	stream, err := x.server.service.Backup(x.read)
	if err != nil {
		x.failure(err, problemInternal)
		return
	}
	x.ctx.SetContentType("application/zstd")
	x.ctx.SetBodyStream(longBody{stream, x.ctx.Conn(), x.server.options.WriteTimeout}, -1) // fasthttp closes it
}

// longBody gives the client its time for each piece, and not for the whole.
type longBody struct {
	io.ReadCloser
	conn    net.Conn
	timeout time.Duration
}

func (b longBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	_ = b.conn.SetWriteDeadline(time.Now().Add(b.timeout)) // fails if it is closed, as the writing will
	return n, err
}
