package api

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/fsm"
	"headcount/node"
)

// immediate is a service that answers at once, so that only the API is measured.
type immediate struct {
	*town
	counts *node.CountsView
}

func (immediate) Write(fsm.Record) (fsm.Status, node.ShardIndex, error) {
	return fsm.Created, node.ShardIndex{Shard: 3, Index: 123_456_789}, nil
}

func (s immediate) Submit(r fsm.Record, then node.Then) { then(s.Write(r)) }

func (immediate) WriteAll(_ []fsm.Record, statuses []fsm.Status) ([]node.ShardIndex, error) {
	for i := range statuses {
		statuses[i] = fsm.Created
	}
	return nil, nil
}

func (s immediate) Counts(node.Read) (*node.CountsView, error) { return s.counts, nil }
func (immediate) Age(time.Time) time.Duration                  { return 0 }
func (s immediate) ReadyCounts() (*node.CountsView, bool)      { return s.counts, true }

// newInstantServer is at the time at which the benchmarks' records are good.
func newInstantServer() *Server {
	town := newTown()
	return New(immediate{town, &node.CountsView{Body: bytes.Repeat([]byte(`{"title":"RU","usersCount":50052132},`), 1000)}}, town, Options{Now: town.clock}.withDefaults())
}

const benchRecord = `{"ID":"fsas42aa3af","segment":"1aa1x","expiredSegment":1760086400}`

// prepared is a request that a handler can be given again and again.
func prepared(method, uri, contentType, body string) *fasthttp.RequestCtx {
	ctx := new(fasthttp.RequestCtx)
	ctx.Request.Header.SetMethod(method)
	ctx.Request.Header.SetRequestURI(uri)
	if contentType != "" {
		ctx.Request.Header.SetContentType(contentType)
	}
	if body != "" {
		ctx.Request.SetBodyString(body)
		ctx.Request.Header.SetContentLength(len(body))
	}
	return ctx
}

// benchmarkHandler measures the handler alone: routing, decoding, the reply.
func benchmarkHandler(b *testing.B, ctx *fasthttp.RequestCtx, status int) {
	handler := newInstantServer().serve
	b.ReportAllocs()
	for b.Loop() {
		ctx.Response.Reset()
		handler(ctx)
		if ctx.Response.StatusCode() != status {
			b.Fatalf("%d %s", ctx.Response.StatusCode(), ctx.Response.Body())
		}
	}
}

func BenchmarkPostOne(b *testing.B) {
	benchmarkHandler(b, prepared("POST", "/users", "application/json", benchRecord), 201)
}

func BenchmarkGetCounts(b *testing.B) {
	benchmarkHandler(b, prepared("GET", "/segments/count", "", ""), 200)
}

func BenchmarkGetCount(b *testing.B) {
	benchmarkHandler(b, prepared("GET", "/segments/sports/count?consistency=local", "", ""), 200)
}

func BenchmarkDeleteMembership(b *testing.B) {
	benchmarkHandler(b, prepared("DELETE", "/users/fsas42aa3af/segments/1aa1x", "", ""), 201)
}

// BenchmarkBulk measures bodies of 10,000 records; an op is one body.
func BenchmarkBulk(b *testing.B) {
	records := strings.Split(strings.Repeat(benchRecord+"\n", 9_999)+benchRecord, "\n")
	for name, ctx := range map[string]*fasthttp.RequestCtx{
		"ndjson": prepared("POST", "/users", "application/x-ndjson", strings.Join(records, "\n")),
		"array":  prepared("POST", "/users", "application/json", asArray(records)),
	} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(ctx.Request.Body())))
			benchmarkHandler(b, ctx, 200)
			b.ReportMetric(float64(b.N*len(records))/b.Elapsed().Seconds(), "records/s")
		})
	}
}

// BenchmarkPostOneServed measures fasthttp's loop too, over a connection that is
// only memory: everything but the kernel.
func BenchmarkPostOneServed(b *testing.B) {
	s := newInstantServer()
	request := []byte(requestText("POST", "/users", benchRecord, asJSON, "User-Agent: bench"))
	b.ReportAllocs()
	conn := &memoryConn{request: request, left: b.N}
	b.ResetTimer()
	if err := s.http.ServeConn(conn); err != nil {
		b.Fatal(err)
	}
	b.StopTimer()
	if !bytes.Contains(conn.last, []byte("201 Created")) {
		b.Fatalf("%s", conn.last)
	}
}

// memoryConn gives the same request again and again, one at each read.
type memoryConn struct {
	request []byte
	left    int
	last    []byte // what was written last
}

func (c *memoryConn) Read(p []byte) (int, error) {
	if c.left == 0 {
		return 0, io.EOF
	}
	c.left--
	return copy(p, c.request), nil
}

func (c *memoryConn) Write(p []byte) (int, error) {
	c.last = append(c.last[:0], p...)
	return len(p), nil
}

func (c *memoryConn) Close() error        { return nil }
func (c *memoryConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func (c *memoryConn) RemoteAddr() net.Addr             { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
func (c *memoryConn) SetDeadline(time.Time) error      { return nil }
func (c *memoryConn) SetReadDeadline(time.Time) error  { return nil }
func (c *memoryConn) SetWriteDeadline(time.Time) error { return nil }

// BenchmarkPostOnePlain is [BenchmarkPostOneServed] on the fast path, with a socket and a client.
func BenchmarkPostOnePlain(b *testing.B) {
	s := newInstantServer()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	go s.Serve(ln)
	defer s.Shutdown(b.Context())
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	request, reply := []byte(requestText("POST", "/users", benchRecord, asJSON, "User-Agent: bench")), make([]byte, 512)
	b.ReportAllocs()
	for b.Loop() {
		conn.Write(request)
		n, err := conn.Read(reply)
		if err != nil || !bytes.Contains(reply[:n], []byte("201 Created")) {
			b.Fatalf("%s %v", reply[:n], err)
		}
	}
}

func (immediate) CheckTime() error { return nil }
