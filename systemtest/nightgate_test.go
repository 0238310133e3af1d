package systemtest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"headcount/internal/failpoint"
	"headcount/systemtest/internal/harness"
)

// The requests of the night's upload, in their order.
const (
	firstHalf = 1 + iota
	secondHalf
	replacement
)

// importGate is a proxy that holds the requests of an upload. It refuses the whole list with 413, so that it comes in halves.
type importGate struct {
	t     *testing.T
	url   string
	node  atomic.Pointer[harness.Node]
	holds atomic.Int64 // this request and the later ones
	came  atomic.Int64 // the latest request

	shortLease atomic.Bool // the upload gets a lease of five seconds
	upload     atomic.Pointer[string]
}

func startImportGate(t *testing.T, to *harness.Node) *importGate {
	listener, err := net.Listen("tcp", harness.Loopback(harness.FreePorts(t, 1)))
	if err != nil {
		t.Fatal(err)
	}
	g := &importGate{t: t}
	g.node.Store(to)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: g}}
	server.Start()
	t.Cleanup(server.Close)
	g.url = server.URL
	return g
}

func (g *importGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // it fails only if the client is gone
	if r.URL.Path == "/uploads" && g.shortLease.Load() {
		body = []byte(`{"kind":"replace","lease":"5s"}`)
	}
	if upload := r.URL.Query().Get("upload"); upload != "" {
		g.upload.Store(&upload)
		request := int64(secondHalf)
		switch {
		case bytes.Count(body, []byte("\n")) == len(newList):
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		case r.URL.Path != "/users":
			request = replacement
		case bytes.Contains(body, []byte(newList[0])):
			request = firstHalf
		}
		for g.came.Store(request); request >= g.holds.Load() && r.Context().Err() == nil; {
			time.Sleep(20 * time.Millisecond)
		}
	}
	r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	proxy := httputil.ReverseProxy{
		Rewrite:   func(p *httputil.ProxyRequest) { p.Out.URL.Scheme, p.Out.URL.Host = "http", g.node.Load().HTTP },
		Transport: &http.Transport{DisableKeepAlives: true}, ErrorLog: log.New(io.Discard, "", 0),
	}
	proxy.ServeHTTP(w, r)
}

// advanceTo returns when a request is held, and those before it are acknowledged.
func (g *importGate) advanceTo(request int) {
	g.holds.Store(int64(request))
	harness.Eventually(g.t, time.Minute, "the import's request", func() error {
		if came := g.came.Load(); came != int64(request) {
			return fmt.Errorf("it is at number %d, not %d", came, request)
		}
		return nil
	})
}

func (g *importGate) open() { g.holds.Store(replacement + 1) }

// useFailpoints gives the nodes a socket of their own. A [harness.Trap] serves only one case of a process at a time.
func (n *night) useFailpoints(program string) {
	script := filepath.Join(n.Dir, "headcount")
	syscall.ForkLock.RLock() // a child that inherits the open file would keep it from being run
	err := os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\n%s='%s/steps' exec '%s' \"$@\"\n", failpoint.SocketVariable, n.Dir, program), 0o755)
	syscall.ForkLock.RUnlock()
	if err != nil {
		n.t.Fatal(err)
	}
	for _, node := range n.Nodes {
		node.Program = script
	}
}

// holdShard keeps replacements from shard 1, whoever leads it, until releaseShard. Other writes to it may wait too.
func (n *night) holdShard() {
	listener, err := net.Listen("unix", filepath.Join(n.Dir, "steps"))
	if err != nil {
		n.t.Fatal(err)
	}
	holding, release := context.WithCancel(n.t.Context())
	var serving sync.WaitGroup
	n.releaseShard = func() {
		release()
		_ = listener.Close()
		serving.Wait()
	}
	n.t.Cleanup(n.releaseShard)
	serving.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			context.AfterFunc(holding, func() { conn.Close() })
			serving.Go(func() {
				var pid, step, group string
				_, _ = fmt.Fscanln(conn, &pid, &step, &group) // the node may have been killed
				if step != string(failpoint.ReplacementArrived) || group != "shard-1" {
					conn.Close()
				}
			})
		}
	})
}
