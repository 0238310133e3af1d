package manual

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"headcount/bench/local"
	"headcount/internal/testenv"
)

// serve answers requests until the test ends, and returns its URL.
func serve(t *testing.T, handle http.HandlerFunc) (url string) {
	// A process that another test is starting may still hold the previous server's socket.
	port := takePorts(t)
	ln, err := net.Listen("tcp", loopback(port))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: handle}
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(ln) })
	t.Cleanup(func() {
		server.Close()
		serving.Wait()
	})
	return "http://" + loopback(port)
}

func forwardTo(port int) http.HandlerFunc {
	return testenv.NewProxy(&url.URL{Scheme: "http", Host: loopback(port)}).ServeHTTP
}

// after passes a request on, and then answers in place of the node.
func after(pass, reply http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		pass(httptest.NewRecorder(), r)
		reply(w, r)
	}
}

// holdReply passes a request on, and returns the node's reply only once it is released.
func holdReply(pass http.HandlerFunc, released <-chan struct{}) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		reply := httptest.NewRecorder()
		pass(reply, r)
		<-released
		maps.Copy(w.Header(), reply.Header())
		w.WriteHeader(reply.Code)
		w.Write(reply.Body.Bytes())
	}
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// freeze says nothing until the client has left. The request's body must have been read.
func freeze(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

// refuse answers as a proxy does, without a problem document.
func refuse(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, http.StatusText(status), status) }
}

// startLoneNode starts one founder of three. It is in no cluster, so it answers every write with 503 and Retry-After.
func startLoneNode(t *testing.T, program string, port int) http.HandlerFunc {
	dir := t.TempDir()
	text := "write: {timeout: 1s}\nnodes:\n"
	for i := range 3 {
		text += fmt.Sprintf("  - {id: n%d, http: %q, peer: %q, gossip: %q}\n", i+1, loopback(port+i), loopback(port+10+i), loopback(port+20+i))
	}
	if err := os.WriteFile(filepath.Join(dir, "cluster.yml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	serve := exec.Command(program, "serve", "--node", "n1")
	serve.Dir, serve.Env = dir, environment()
	node, err := local.StartProcess(filepath.Join(dir, "node.log"), serve)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { local.Stop(node) })
	if said, err := exec.Command(program, "healthcheck", "--wait", "1m", "http://"+loopback(port)+"/healthz").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s (the node: %v)", err, said, node.Failed())
	}
	return forwardTo(port)
}
