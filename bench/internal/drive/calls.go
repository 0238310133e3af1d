package drive

import (
	"context"
	"time"
)

// Call is a request, and the check of its reply.
type Call struct {
	Method, Path string
	Body         []byte // JSON; nil: none
	Check        func(reply []byte) error
}

// caller makes a call for each membership that it is given.
type caller struct {
	*Connection
	next func(*Workload, Membership) Call
}

// OpenCalls opens callers of the addresses in turn.
func OpenCalls(addresses []string, next func(*Workload, Membership) Call) Opener {
	return func(_ context.Context, number int, w Workload) (Sender, error) {
		c := NewConnection(addresses[number%len(addresses)], w, ReplyTimeout)
		return caller{c, next}, c.Get("/healthz") // so that no call waits for the connection
	}
}

func (c caller) Send(batch []Membership, due time.Time, t *Tally) (pause time.Duration) {
	call := c.next(&c.Load, batch[0])
	c.read.Header.SetMethod(call.Method)
	c.read.SetBodyRaw(call.Body)
	if call.Body != nil {
		c.read.Header.SetContentType("application/json")
	}
	if err := c.Get(call.Path); err != nil {
		t.Failed(err)
		return ErrorPause
	}
	took := time.Since(due)
	if c.Reply.StatusCode() == 200 && t.Wrong(call.Check(c.Reply.Body())) || t.replied(&c.Reply, took, 1, false) != Acknowledged {
		return ErrorPause
	}
	return 0
}
