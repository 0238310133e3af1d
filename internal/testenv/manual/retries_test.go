package manual

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv"
)

// The example clients follow the table in docs/CLIENTS.md. They reach real nodes through a proxy, which
// treats each attempt as a case says.
func TestClientsRetryOnlyWhatIsSafe(t *testing.T) {
	testenv.Long(t, "waits for timeouts and backoffs")
	cluster, o := startCluster(t, local.Options{Secure: "tokens"})
	pass, notApplied := forwardTo(o.Port), startLoneNode(t, o.Program, o.Port+5)
	instead := func(reply http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			pass(httptest.NewRecorder(), r)
			reply(w, r)
		}
	}
	var (
		replyLost = instead(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		proxy503  = instead(refuse(http.StatusServiceUnavailable))
		proxy504  = instead(refuse(http.StatusGatewayTimeout))
		frozen    = func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body) // only then does the server notice that the client is gone
			<-r.Context().Done()
		}
	)
	reader, err := cluster.As.Dial(cluster.URLs()[1], client.Options{RetriesMax: 5})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()

	type attempts = []http.HandlerFunc
	for _, c := range []struct {
		name, method string
		attempts     attempts // exactly those that the client must make
		says         string
		member       bool // afterwards; before, the user is a member if the method is remove
		timeout      string
		badToken     bool
		pause        time.Duration // at least, between attempts
	}{
		{name: "lost reply", method: "add", attempts: attempts{replyLost, pass}, says: "done", member: true},
		{name: "504 of a proxy", method: "add", attempts: attempts{proxy504, pass}, says: "done", member: true},
		{name: "never applied", method: "add", attempts: attempts{notApplied, notApplied, notApplied}, says: "not applied", pause: time.Second},
		{name: "unknown stays unknown", method: "add", attempts: attempts{replyLost, notApplied, notApplied}, says: "unknown", member: true},
		{name: "wrong token", method: "add", attempts: attempts{pass}, says: "not applied", badToken: true},
		{name: "not applied", method: "remove", attempts: attempts{notApplied, pass}, says: "done", pause: time.Second},
		{name: "lost reply", method: "remove", attempts: attempts{replyLost}, says: "unknown"},
		{name: "503 of a proxy", method: "remove", attempts: attempts{proxy503}, says: "unknown"},
		{name: "frozen node", method: "remove", attempts: attempts{frozen}, says: "unknown", member: true, timeout: "3"},
	} {
		for _, l := range languages {
			t.Run(c.method+"/"+c.name+"/"+l.block, func(t *testing.T) {
				user, token := t.Name(), cluster.As.Token
				if c.badToken {
					token += "x"
				}
				if c.method == "remove" {
					if _, err := reader.Put(t.Context(), client.Membership{ID: user, Segment: "calls"}); err != nil {
						t.Fatal(err)
					}
				}
				proxy, arrivals := startProxy(t, c.attempts)
				said := l.run(t, read(t, "internal/testenv/manual/testdata/call"+l.extension), c.method, user, cmp.Or(c.timeout, "30"), token, proxy)
				at := arrivals()
				if !strings.HasPrefix(said, c.says) || len(at) != len(c.attempts) {
					t.Errorf("%q after %d attempts, want %q after %d", said, len(at), c.says, len(c.attempts))
				}
				for i := 1; i < len(at); i++ {
					if pause := at[i].Sub(at[i-1]); pause < c.pause {
						t.Errorf("attempt %d came after %v, before Retry-After was over", i+1, pause)
					}
				}
				if _, member, err := reader.Member(t.Context(), user, "calls", client.Linearizable()); err != nil || member != c.member {
					t.Errorf("the user is a member: %v, %v; want %v", member, err, c.member)
				}
			})
		}
	}

	// A refused connection has sent nothing, so even a removal goes on to the next node.
	for _, l := range languages {
		t.Run("remove/refused connection/"+l.block, func(t *testing.T) {
			down := "http://" + loopback(o.Port+36)
			said := l.run(t, read(t, "internal/testenv/manual/testdata/call"+l.extension), "remove", "u1", "30", cluster.As.Token, down, cluster.URLs()[0])
			if said != "done\n" {
				t.Errorf("%q, want done", said)
			}
		})
	}
}

// A certificate that is not trusted ends a call at once, and the variable in docs/CLIENTS.md has it trusted.
func TestClientsDoNotRetryAnUntrustedCertificate(t *testing.T) {
	for _, l := range languages {
		t.Run(l.block, func(t *testing.T) {
			var connections atomic.Int32
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
			server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					connections.Add(1)
				}
			}
			server.StartTLS()
			defer server.Close()
			call := func(method string, urls ...string) string {
				return l.run(t, read(t, "internal/testenv/manual/testdata/call"+l.extension), append([]string{method, "u1", "30", ""}, urls...)...)
			}
			if said := call("add", server.URL); !strings.HasPrefix(said, "not applied") || !strings.Contains(said, "certificate") || connections.Load() != 1 {
				t.Errorf("%q after %d attempts", said, connections.Load())
			}
			plain := httptest.NewServer(server.Config.Handler)
			defer plain.Close()
			if said := call("remove", server.URL, plain.URL); said != "done\n" {
				t.Errorf("with another node: %q", said)
			}
			authority := filepath.Join(t.TempDir(), "ca.crt")
			if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o644); err != nil {
				t.Fatal(err)
			}
			l.variables = []string{l.trust + "=" + authority}
			if said := call("add", server.URL); said != "done\n" || !strings.Contains(read(t, "docs/CLIENTS.md"), l.trust) {
				t.Errorf("with %s, which docs/CLIENTS.md must name: %q", l.trust, said)
			}
		})
	}
}

// refuse answers as a proxy does, without a problem document.
func refuse(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, http.StatusText(status), status) }
}

func forwardTo(port int) http.HandlerFunc {
	return testenv.NewProxy(&url.URL{Scheme: "http", Host: loopback(port)}).ServeHTTP
}

// startProxy gives each request to the next handler, and tells when they arrived.
func startProxy(t *testing.T, handlers []http.HandlerFunc) (url string, arrivals func() []time.Time) {
	// A process that another test is starting may still hold the previous proxy's socket.
	port := takePorts(t)
	ln, err := net.Listen("tcp", loopback(port))
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var at []time.Time
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		handle := handlers[min(len(at), len(handlers)-1)]
		at = append(at, time.Now())
		mu.Unlock()
		handle(w, r)
	})}
	var serving sync.WaitGroup
	serving.Go(func() { server.Serve(ln) })
	t.Cleanup(func() {
		server.Close()
		serving.Wait()
	})
	return "http://" + loopback(port), func() []time.Time {
		mu.Lock()
		defer mu.Unlock()
		return at
	}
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
