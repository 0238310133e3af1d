package main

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
	replyTimeout  = 15 * time.Second
	replyBytesMax = 1 << 20

	// errorPause follows whatever was not acknowledged, so that a dead node is not hammered.
	errorPause = 100 * time.Millisecond
)

// connection is one to a node, with one request under way at most, which is sent once.
type connection struct {
	client    fasthttp.HostClient
	read, add fasthttp.Request
	reply     fasthttp.Response
	load      workload
	body      []byte
}

func newConnection(address string, w workload, timeout time.Duration) *connection {
	address, isTLS := strings.CutPrefix(address, "https://")
	c := &connection{load: w, client: fasthttp.HostClient{
		Addr: address, IsTLS: isTLS, TLSConfig: w.tls, MaxConns: 1, MaxIdemponentCallAttempts: 1,
		ReadTimeout: timeout, WriteTimeout: timeout, MaxResponseBodySize: replyBytesMax,
	}}
	for _, r := range []*fasthttp.Request{&c.read, &c.add} {
		r.Header.SetHost(address)
		if w.as.Token != "" {
			r.Header.Set(fasthttp.HeaderAuthorization, "Bearer "+w.as.Token)
		}
	}
	c.add.Header.SetMethod(fasthttp.MethodPost)
	c.add.Header.SetContentType("application/json")
	if w.bulk > 0 {
		c.add.Header.SetContentType("application/x-ndjson")
	}
	c.add.SetRequestURI("/users")
	return c
}

// get reads a path.
func (c *connection) get(path string) error {
	c.read.SetRequestURI(path)
	return c.do(&c.read)
}

func (c *connection) do(r *fasthttp.Request) error {
	if c.client.IsTLS {
		r.URI().SetScheme("https")
	}
	return c.client.Do(r, &c.reply)
}

// ready returns nil if the node is.
func (c *connection) ready() error {
	if err := c.get("/readyz"); err != nil {
		return err
	}
	if status := c.reply.StatusCode(); status != 200 {
		return fmt.Errorf("%s is not ready: status %d: %s", c.client.Addr, status, c.reply.Body())
	}
	return nil
}

// post writes memberships.
func (c *connection) post(batch []membership) error {
	c.body = c.body[:0]
	for _, m := range batch {
		c.body = c.load.appendID(append(c.body, `{"ID":"`...), m)
		c.body = c.load.appendTitle(append(c.body, `","segment":"`...), m)
		if c.body = append(c.body, '"'); !c.load.defaultLifetime {
			c.body = strconv.AppendInt(append(c.body, `,"expiredSegment":`...), m.expiry, 10)
		}
		c.body = append(c.body, "}\n"...)
	}
	c.add.SetBodyRaw(c.body)
	return c.do(&c.add)
}

// write posts memberships, counts what comes of them, and says how long to pause then.
func (c *connection) write(batch []membership, due time.Time, t *tally) (o outcome, pause time.Duration) {
	if err := c.post(batch); err != nil {
		return t.failed(err), errorPause
	}
	if o = t.replied(&c.reply, time.Since(due), len(batch), c.load.bulk > 0); o == acknowledged {
		return o, 0
	}
	seconds, _ := strconv.Atoi(string(c.reply.Header.Peek("Retry-After"))) // most have none
	return o, max(time.Duration(seconds)*time.Second, errorPause)
}

func (c *connection) close() { c.client.CloseIdleConnections() }

// httpSender writes to a node, or to a handler that does nothing, or reads.
type httpSender struct{ *connection }

// openHTTP opens connections to the addresses in turn.
func openHTTP(addresses []string) func(context.Context, int, workload) (sender, error) {
	return func(_ context.Context, number int, w workload) (sender, error) {
		c := newConnection(addresses[number%len(addresses)], w, replyTimeout)
		return httpSender{c}, c.ready() // and no write waits for the connection
	}
}

func (s httpSender) send(batch []membership, due time.Time, t *tally) (pause time.Duration) {
	path := "/segments/count"
	if !s.load.counts {
		if s.load.reads == 0 || rand.Float64() >= s.load.reads {
			_, pause = s.write(batch, due, t)
			return pause
		}
		path = fmt.Sprintf("/segments/%ss%d/count", s.load.prefix, batch[0].segment)
		t = t.reads
	}
	if err := s.get(path); err != nil {
		t.failed(err)
		return errorPause
	}
	if t.replied(&s.reply, time.Since(due), 1, false) != acknowledged {
		return errorPause
	}
	return 0
}
