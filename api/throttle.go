package api

import (
	"time"

	"github.com/valyala/fasthttp"

	"headcount/api/fastpath"
)

// With postgres.lag_max, a sender of bulk additions is slowed by delaying its reply, not its write. A write that waited
// would keep its slot and its memory, hold up the removals in its body, and could undo an erasure that came meanwhile.

const (
	// replyWithin, from the start of a request, is below the usual timeouts of clients and proxies.
	replyWithin = 8 * time.Second
	// delayPerAdditionMax leaves a sender of short batches 200 additions a second, however far behind the copy is.
	delayPerAdditionMax = 5 * time.Millisecond
	delayStep           = 50 * time.Millisecond
)

// replyDelay is what a reply waits for. The zero value is no delay.
type replyDelay struct {
	isAhead   func() bool
	additions int
}

// delayReply is called once a request has released all but its connection. It ends when the client leaves, because
// further writes may be pipelined behind this one, and must take effect soon or never.
func (s *Server) delayReply(ctx *fasthttp.RequestCtx, d replyDelay, started time.Time) {
	began := time.Now()
	longest := min(replyWithin-began.Sub(started), time.Duration(d.additions)*delayPerAdditionMax)
	for time.Since(began) < longest && d.isAhead() && !s.retiring.Load() && !fastpath.HasLeft(ctx.Conn()) {
		time.Sleep(delayStep)
		s.metrics.Throttled.Add(int64(delayStep))
	}
}
