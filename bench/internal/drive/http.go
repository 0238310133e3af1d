package drive

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"
)

const (
	ReplyTimeout  = 15 * time.Second
	replyBytesMax = 1 << 20

	// ErrorPause follows whatever was not acknowledged, so that a dead node is not hammered.
	ErrorPause = 100 * time.Millisecond
)

// Connection is an HTTP connection to a node. It has at most one request under way, and never repeats a request.
type Connection struct {
	client    fasthttp.HostClient
	read, add fasthttp.Request
	Reply     fasthttp.Response
	Load      Workload
	body      []byte
}

// NewConnection connects at the first request. The address is host:port, or that behind https://.
func NewConnection(address string, w Workload, timeout time.Duration) *Connection {
	address, isTLS := strings.CutPrefix(address, "https://")
	c := &Connection{Load: w, client: fasthttp.HostClient{
		Addr: address, IsTLS: isTLS, TLSConfig: w.TLS, MaxConns: 1, MaxIdemponentCallAttempts: 1,
		ReadTimeout: timeout, WriteTimeout: timeout, MaxResponseBodySize: replyBytesMax,
	}}
	for _, r := range []*fasthttp.Request{&c.read, &c.add} {
		r.Header.SetHost(address)
		if w.As.Token != "" {
			r.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+w.As.Token)
		}
	}
	c.add.Header.SetMethod(fasthttp.MethodPost)
	c.add.Header.SetContentType("application/json")
	if w.Bulk > 0 {
		c.add.Header.SetContentType("application/x-ndjson")
	}
	if c.add.SetRequestURI("/users"); w.Ordered {
		c.add.SetRequestURI("/users?order_by=at")
	}
	return c
}

// Get reads a path.
func (c *Connection) Get(path string) error {
	c.read.SetRequestURI(path)
	return c.do(&c.read)
}

func (c *Connection) do(r *fasthttp.Request) error {
	if c.client.IsTLS {
		r.URI().SetScheme("https")
	}
	return c.client.Do(r, &c.Reply)
}

// Ready returns nil if the node is.
func (c *Connection) Ready() error {
	if err := c.Get("/readyz"); err != nil {
		return err
	}
	if status := c.Reply.StatusCode(); status != 200 {
		return fmt.Errorf("%s is not ready: status %d: %s", c.client.Addr, status, c.Reply.Body())
	}
	return nil
}

// post writes memberships.
func (c *Connection) post(batch []Membership) error {
	c.body = c.Load.appendLines(c.body[:0], batch)
	c.add.SetBodyRaw(c.body)
	return c.do(&c.add)
}

// Write posts memberships, counts what comes of them, and says how long to pause then.
func (c *Connection) Write(batch []Membership, due time.Time, t *Tally) (o Outcome, pause time.Duration) {
	if err := c.post(batch); err != nil {
		return t.Failed(err), ErrorPause
	}
	return c.count(len(batch), due, t)
}

// count counts the reply to a write of so many records, and says how long to pause then.
func (c *Connection) count(records int, due time.Time, t *Tally) (o Outcome, pause time.Duration) {
	if o = t.replied(&c.Reply, time.Since(due), records, c.Load.Bulk > 0); o == Acknowledged {
		return o, 0
	}
	seconds, _ := strconv.Atoi(string(c.Reply.Header.Peek("Retry-After"))) // most have none
	return o, max(time.Duration(seconds)*time.Second, ErrorPause)
}

// Close closes the connection. A later request opens another.
func (c *Connection) Close() { c.client.CloseIdleConnections() }

// httpSender writes to a node, or to a handler that does nothing, or reads.
type httpSender struct{ *Connection }

// OpenHTTP opens connections to the addresses in turn.
func OpenHTTP(addresses []string) Opener { return OpenHTTPWithin(addresses, ReplyTimeout) }

// OpenHTTPWithin is [OpenHTTP] with another time limit for each reply.
func OpenHTTPWithin(addresses []string, timeout time.Duration) Opener {
	return func(_ context.Context, number int, w Workload) (Sender, error) {
		c := NewConnection(addresses[number%len(addresses)], w, timeout)
		return httpSender{c}, c.Ready() // and no write waits for the connection
	}
}

func (s httpSender) Send(batch []Membership, due time.Time, t *Tally) (pause time.Duration) {
	path := "/segments/count"
	if !s.Load.Counts {
		if s.Load.Reads == 0 || rand.Float64() >= s.Load.Reads {
			_, pause = s.Write(batch, due, t)
			return pause
		}
		path = fmt.Sprintf("/segments/%ss%d/count", s.Load.Prefix, batch[0].Segment)
		t = t.reads
	}
	if err := s.Get(path); err != nil {
		t.Failed(err)
		return ErrorPause
	}
	if t.replied(&s.Reply, time.Since(due), 1, false) != Acknowledged {
		return ErrorPause
	}
	return 0
}
