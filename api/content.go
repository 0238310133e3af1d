package api

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/valyala/fasthttp"

	"headcount/api/internal/decode"
)

// zstdWindowMax is what RFC 9659 allows for HTTP.
const zstdWindowMax = 8 << 20

var ndjsonTypes = [...][]byte{
	[]byte("application/x-ndjson"), []byte("application/ndjson"), []byte("application/jsonl"), []byte("application/x-jsonlines"),
}

// isNDJSON reports whether a Content-Type announces one record on each line. Every other body is read as
// JSON in UTF-8: the types that clients declare by default say nothing about what they send.
func isNDJSON(contentType []byte) bool {
	name, _, _ := bytes.Cut(contentType, []byte(";"))
	name = bytes.TrimSpace(name)
	for _, known := range ndjsonTypes {
		if len(name) == len(known) && bytes.EqualFold(name, known) {
			return true
		}
	}
	return false
}

// openBody makes the body ready to be read within limit bytes, or refuses the request.
func (x *exchange) openBody(limit int) bool {
	x.body.open(&x.ctx.Request, x.ctx.RequestBodyStream(), limit)
	if x.body.tooLarge() {
		x.problem(bodyProblem(bodyTooLarge(limit)))
		return false
	}
	switch encoding := strings.ToLower(string(x.ctx.Request.Header.Peek(fasthttp.HeaderContentEncoding))); encoding {
	case "", "identity":
		return !x.asked.strict || x.hold(nil)
	case "gzip", "x-gzip":
		return x.hold(readGzip)
	case "zstd":
		return x.hold(readZstd)
	default:
		x.ctx.Response.Header.Set(fasthttp.HeaderAcceptEncoding, "gzip, zstd")
		x.problem(problemMediaType, "this Content-Encoding is not read here: use gzip, zstd or none")
		return false
	}
}

// hold brings the whole body into memory, inflated if there is a function for that. So nothing is
// applied of one that fails its checksum or is too large, and it can be read twice.
func (x *exchange) hold(inflate func(io.Reader) (io.ReadCloser, error)) bool {
	if !x.asking { // a read has a slot of its own, and must not keep writes waiting
		if x.holding = x.server.heldSlots.take(); !x.holding {
			x.problem(problemNotApplied, "too many compressed or strict requests are being read at once: repeat it")
			return false
		}
	}
	content, err := x.body.readAll(nil)
	if err != nil {
		x.problem(bodyProblem(err))
		return false
	}
	if inflate != nil {
		reader, err := inflate(bytes.NewReader(content))
		if err == nil {
			content, err = io.ReadAll(io.LimitReader(reader, int64(x.body.limit)+1))
			_ = reader.Close() // only repeats an error of reading
		}
		if err != nil {
			x.problem(problemBadRequest, fmt.Sprintf("the body is not what its Content-Encoding says (%v), and nothing was applied: with curl, use --data-binary", err))
			return false
		}
	}
	if len(content) > x.body.limit {
		x.problem(problemTooLarge, fmt.Sprintf("inflated, the body is larger than the %d bytes that this node accepts here, and nothing was applied: send less at once", x.body.limit))
		return false
	}
	x.body.held = content
	x.body.rewind()
	return true
}

func readGzip(r io.Reader) (io.ReadCloser, error) { return gzip.NewReader(r) }

func readZstd(r io.Reader) (io.ReadCloser, error) {
	decoder, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindowMax))
	if err != nil {
		return nil, err
	}
	return decoder.IOReadCloser(), nil
}

// readFields reads a small body by [decode.Object], or refuses the request.
func (x *exchange) readFields(unknown string, fields ...decode.Field) bool {
	return x.readObject(x.server.options.BodyBytesMax, unknown, fields...)
}

func (x *exchange) readObject(limit int, unknown string, fields ...decode.Field) bool {
	if !x.openBody(limit) {
		return false
	}
	var err error
	if x.body.read < x.body.declared || x.body.declared < 0 {
		x.text, err = x.body.readAll(x.text)
	}
	if err != nil {
		x.problem(bodyProblem(err))
		return false
	}
	f := decode.Object(x.text, unknown, fields...)
	if f.Found() {
		x.problem(problemBadRequest, f.Text())
	}
	return !f.Found()
}
