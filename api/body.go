package api

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/valyala/fasthttp"
)

// bodyTooLarge is the error of a body with more bytes than this.
type bodyTooLarge int

func (limit bodyTooLarge) Error() string {
	return fmt.Sprintf("the body has more than %d bytes", int(limit))
}

// body reads the body of one request, within a limit, to its declared end, and while its grant holds.
type body struct {
	grant    grant
	stream   io.Reader
	declared int    // Content-Length in bytes; -1 for a chunked body
	limit    int    // bytes; the first byte beyond is [bodyTooLarge]
	read     int    // bytes so far
	again    []byte // already taken from stream, to be read again
	held     []byte // all of it, after [exchange.hold]
	whole    bytes.Reader
}

// open points b at the body of the request.
func (b *body) open(request *fasthttp.Request, stream io.Reader, limit int) {
	b.stream, b.limit, b.read, b.again = stream, limit, 0, nil
	b.declared = max(request.Header.ContentLength(), -1)
	if stream == nil {
		// Only outside a fasthttp server, without a body, or before the client was told to
		// send it, is there no stream.
		b.whole.Reset(request.Body())
		b.stream, b.declared = &b.whole, max(b.declared, b.whole.Len())
	}
}

// rewind has a body that is held read from its beginning.
func (b *body) rewind() {
	b.whole.Reset(b.held)
	b.stream, b.declared, b.read, b.again = &b.whole, len(b.held), 0, nil
}

// close lets go of the request's memory.
func (b *body) close() {
	b.grant, b.stream, b.again, b.held = grant{}, nil, nil, nil
	b.whole.Reset(nil)
}

// tooLarge reports whether the header alone tells that the limit is passed.
func (b *body) tooLarge() bool { return b.declared > b.limit }

// Read implements [io.Reader]. A body that ends before its declared length is
// [io.ErrUnexpectedEOF]: fasthttp reports a client that hung up as the plain end.
func (b *body) Read(p []byte) (int, error) {
	if len(b.again) > 0 {
		n := copy(p, b.again)
		b.again = b.again[n:]
		return n, nil
	}
	if b.read > b.limit {
		return 0, bodyTooLarge(b.limit)
	}
	// One byte more than is allowed, so that a larger body is noticed.
	p = p[:min(len(p), b.limit-b.read+1)]
	n, err := b.stream.Read(p)
	if n > 0 { // checked after the wait, so that nothing is taken that was sent after a revocation
		if err := b.grant.check(); err != nil {
			return 0, err
		}
	}
	b.read += n
	switch {
	case b.read > b.limit:
		return n - 1, bodyTooLarge(b.limit)
	case err == io.EOF && b.declared > b.read:
		return n, io.ErrUnexpectedEOF
	}
	return n, err
}

// readAll appends the rest of the body to dst.
func (b *body) readAll(dst []byte) ([]byte, error) {
	for {
		var err error
		if dst, err = b.readSome(dst); err == io.EOF {
			return dst, nil
		} else if err != nil {
			return dst, err
		}
	}
}

// readSome appends what one read brings.
func (b *body) readSome(dst []byte) ([]byte, error) {
	if len(dst) == cap(dst) {
		dst = grow(dst, b.declared-b.read)
	}
	n, err := b.Read(dst[len(dst):cap(dst)])
	return dst[:len(dst)+n], err
}

// growBytesMax is how much room is made for a body at once, whatever length it declares.
const growBytesMax = 64 << 10

// grow returns dst with room for more bytes, or for as many again where that is
// more or the rest is unknown.
func grow(dst []byte, more int) []byte {
	more = max(min(more, growBytesMax), len(dst), 512)
	grown := make([]byte, len(dst), len(dst)+more)
	copy(grown, dst)
	return grown
}

// bodyProblem says which problem an error of reading a body is.
func bodyProblem(err error) (problemKind, string) {
	var large bodyTooLarge
	var timeout net.Error
	var lost *revoked
	switch {
	case errors.As(err, &lost):
		return lost.kind, lost.why + ", and the rest of the body was not applied: use another token"
	case errors.As(err, &large):
		return problemTooLarge, fmt.Sprintf("the body is larger than the %d bytes that this node accepts here: send less at once", int(large))
	case errors.As(err, &timeout) && timeout.Timeout():
		return problemTimeout, "the body did not arrive in time: send it faster, or less at once"
	case errors.Is(err, io.ErrUnexpectedEOF):
		return problemBadRequest, "the body ends before its Content-Length: send all of it"
	default:
		return problemBadRequest, "the body is not framed as HTTP asks for: correct its chunks"
	}
}
