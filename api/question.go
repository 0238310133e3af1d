package api

import (
	"github.com/valyala/fasthttp"

	"headcount/api/internal/decode"
)

// questionBytesMax bounds the body of a POST that only reads. The longest expression and the longest list of IDs
// fit, even if every character in them is escaped.
const questionBytesMax = 1 << 20

// readQuestion is [exchange.readFields] for a POST that only reads. A body that may be large takes one of the
// server's questionSlots until the request ends. It takes none of the slots of writes.
func (x *exchange) readQuestion(unknown string, fields ...decode.Field) bool {
	header := &x.ctx.Request.Header
	length := header.ContentLength()
	if length == -1 || length > x.server.options.BodyBytesMax || len(header.Peek(fasthttp.HeaderContentEncoding)) > 0 {
		if x.asking = x.server.questionSlots.take(); !x.asking {
			x.problem(problemBusy, "too many large lookups or expressions are being answered at once: ask again, or another node")
			return false
		}
	}
	return x.readObject(questionBytesMax, unknown, fields...)
}
