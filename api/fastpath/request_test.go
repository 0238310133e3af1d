package fastpath

import (
	"bufio"
	"bytes"
	"io"
	"testing"

	"github.com/valyala/fasthttp"

	"headcount/internal/testenv/corpus"
)

// FuzzPlainRequest compares what is taken for a plain request with fasthttp's reading of the same
// bytes.
func FuzzPlainRequest(f *testing.F) {
	f.Add([]byte("POST /users HTTP/1.1\r\nHost: h\r\nContent-Type: application/json\r\nUser-Agent: x\r\nX-Request-Id: 7\r\nContent-Length: 2\r\n\r\n{}"))
	f.Add([]byte("POST /users HTTP/1.1\r\nhost: h\r\nconnection: Keep-Alive\r\ncontent-length: 2\r\n\r\n{}"))
	f.Add([]byte("POST /users HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\nX-A: \r\n\r\n{}"))
	f.Add([]byte("GET /segments/count HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer x\r\nAccept: */*\r\n\r\n"))
	corpus.Add(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		before := bytes.Clone(data)
		got, ok := parse(data)
		if !bytes.Equal(before, data) {
			t.Fatal("the request was changed")
		}
		if !ok {
			return
		}
		in := bufio.NewReader(bytes.NewReader(data))
		var r fasthttp.Request
		if err := r.Read(in); err != nil {
			t.Fatalf("fasthttp refuses it: %v", err)
		}
		if rest, _ := io.ReadAll(in); len(rest) > 0 {
			t.Errorf("fasthttp reads %d bytes less", len(rest))
		}
		h := &r.Header
		if err := new(fasthttp.URI).Parse(h.Host(), h.RequestURI()); err != nil {
			t.Fatalf("fasthttp refuses its address: %v", err)
		}
		if !bytes.Equal(r.Body(), got.Body) || !bytes.Equal(h.ContentType(), got.ContentType) || h.ConnectionClose() || r.MayContinue() ||
			len(h.Peek("Content-Encoding")) > 0 || !bytes.Equal(h.Peek("Authorization"), got.Authorization) {
			t.Errorf("fasthttp reads %v", &r)
		}
		switch got.Target {
		case PostUsers:
			if !h.IsPost() || string(h.RequestURI()) != "/users" || len(got.Body) == 0 {
				t.Errorf("fasthttp reads %v", &r)
			}
		case GetCounts:
			if !h.IsGet() || string(h.RequestURI()) != "/segments/count" || len(got.Body) > 0 ||
				len(h.Peek("Accept-Encoding")) > 0 || len(h.Peek("If-None-Match")) > 0 {
				t.Errorf("fasthttp reads %v", &r)
			}
		}
	})
}
