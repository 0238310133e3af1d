package source

import (
	"context"
	"io"
)

// reader is a function that reads.
type reader func(p []byte) (int, error)

func (r reader) Read(p []byte) (int, error) { return r(p) }

// untilDone reads until ctx ends, even if a terminal or a pipe gives nothing.
func untilDone(ctx context.Context, from io.Reader) io.Reader {
	type result struct {
		n   int
		err error
	}
	return reader(func(p []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err // the last read may still be running
		}
		read := make(chan result, 1)
		go func() {
			n, err := from.Read(p) // may outlast ctx: then nobody uses p any more
			read <- result{n, err}
		}()
		select {
		case r := <-read:
			return r.n, r.err
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	})
}
