package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Backup streams a backup of the cluster, in the format that `headcount restore` reads. The caller must close the stream.
// [Options.AttemptTimeout] bounds each wait for more data, not the whole download.
func (c *Client) Backup(ctx context.Context, options ...ReadOption) (stream io.ReadCloser, err error) {
	r := request{doing: "read a backup", method: http.MethodGet, path: "/cluster/backup"}
	_, err = c.do(ctx, r.with(options), &stream)
	return stream, err
}

// open is an attempt at a request whose reply is streamed.
func (c *Client) open(ctx context.Context, at int, r request, stream *io.ReadCloser) (_ http.Header, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	limit := max(c.options.AttemptTimeout, r.silence)
	silence := time.AfterFunc(limit, func() { cancel(fmt.Errorf("no data has arrived for %s", limit)) })
	defer func() {
		if silence.Stop(); err != nil {
			cancel(nil)
		}
	}()
	defer c.watch(ctx, at, r, cancel)()
	trace := attemptTrace{isWrite: !r.isRead(), giveUp: cancel}
	message, err := r.message(c.traced(ctx, at, &trace), c.urls[at], c.options.Token)
	if err != nil {
		return nil, err
	}
	reply, err := c.http.Do(message)
	if err != nil {
		return nil, &transportError{sent: trace.connected.Load(), err: errors.Unwrap(err)}
	}
	if reply.StatusCode != http.StatusOK {
		defer reply.Body.Close()
		body, _ := io.ReadAll(io.LimitReader(reply.Body, replyBytesMax)) // the status says enough
		return nil, problemOf(reply.StatusCode, reply.Header, body)
	}
	c.warn(reply.Header, nil)
	*stream = watchedBody{reply, r.differs, silence, limit, cancel}
	return reply.Header, nil
}

type watchedBody struct {
	reply   *http.Response
	differs *bool // of a list: see Differs
	silence *time.Timer
	limit   time.Duration
	cancel  context.CancelCauseFunc
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.silence.Reset(b.limit)
	defer b.silence.Stop()
	n, err := b.reply.Body.Read(p)
	if err == io.EOF && b.differs != nil && b.reply.Trailer.Get(headerCopyDiffers) != "" {
		*b.differs = true
	}
	return n, err
}

func (b watchedBody) Close() error {
	defer b.cancel(nil)
	return b.reply.Body.Close()
}
