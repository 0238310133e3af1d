package manual

import (
	"bufio"
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"headcount/bench/local"
	"headcount/internal/testenv"
)

// startTLS serves the API with a certificate for 127.0.0.1 and example.com. It returns the variables that have the clients
// trust it, and counts their connections.
func startTLS(t *testing.T, handle http.HandlerFunc) (server *httptest.Server, trust []string, connections *atomic.Int32) {
	server, connections = httptest.NewUnstartedServer(handle), new(atomic.Int32)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"ca.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))})
	for _, variable := range []string{"SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"} {
		if !strings.Contains(read(t, "docs/CLIENTS.md"), variable) {
			t.Errorf("docs/CLIENTS.md does not name %s", variable)
		}
		trust = append(trust, variable+"="+filepath.Join(dir, "ca.crt"))
	}
	return server, trust, connections
}

func TestTLS(t *testing.T) {
	testenv.Long(t, "waits for a timeout")
	cluster, o := startCluster(t, local.Options{Nodes: 1})
	plain, node := cluster.URLs()[0], forwardTo(o.Port)
	drivers := buildDrivers(t)
	forEach(t, drivers, "an untrusted certificate ends a call at once", func(t *testing.T, d driver) {
		server, _, connections := startTLS(t, node)
		d.want(t, clientOptions{URLs: []string{server.URL}}, "put u s\nadd u s\nclose 60\n", "not-applied -\nu not-applied -\n")
		if connections.Load() != 2 {
			t.Errorf("%d attempts for a call and a batch", connections.Load())
		}
		d.want(t, clientOptions{URLs: []string{server.URL, plain}}, "delete u s\n", "done\n")
	})
	forEach(t, drivers, "a certificate for another name", func(t *testing.T, d driver) {
		server, trust, _ := startTLS(t, node)
		d.want(t, clientOptions{URLs: []string{strings.Replace(server.URL, "127.0.0.1", "localhost", 1)}, variables: trust}, "put u s\n", "not-applied -\n")
	})
	forEach(t, drivers, "a trusted certificate", func(t *testing.T, d driver) {
		server, trust, connections := startTLS(t, node)
		d.want(t, clientOptions{URLs: []string{server.URL}, variables: trust}, "put @ @\nlookup @\n"+numbered(1, 9000, "add u# @\n")+"count @\n", "done\nin @\ncount 9001\n")
		if connections.Load() != 1 {
			t.Errorf("%d connections", connections.Load())
		}
	})
	forEach(t, drivers, "a frozen node", func(t *testing.T, d driver) {
		server, trust, _ := startTLS(t, func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			freeze(w, r)
		})
		d.want(t, clientOptions{URLs: []string{server.URL}, Timeout: 2, variables: trust}, "delete u s\n", "unknown -\n")
	})
}

// The Go and the Python client take a proxy from the environment. This one has the only node that they ask for.
func TestProxiesOfTheEnvironment(t *testing.T) {
	testenv.Long(t, "starts a cluster")
	cluster, o := startCluster(t, local.Options{Nodes: 1})
	plain, node := cluster.URLs()[0], forwardTo(o.Port)
	forEach(t, buildDrivers(t)[:2], "forwards and tunnels", func(t *testing.T, d driver) {
		secure, trust, _ := startTLS(t, node)
		var asked atomic.Int32
		proxy := serve(t, func(w http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			switch {
			case r.Header.Get("Proxy-Authorization") != "Basic YW5uOnBAc3M=":
				refuse(http.StatusProxyAuthRequired)(w, r)
			case r.RequestURI == "example.com:443":
				tunnel(w, secure.Listener.Addr().String())
			case r.RequestURI == "http://example.com/users":
				node(w, r)
			default:
				refuse(http.StatusBadGateway)(w, r)
			}
		})
		proxy = strings.Replace(proxy, "://", "://ann:p%40ss@", 1)
		variables := append(trust, "http_proxy="+proxy, "https_proxy="+proxy, "HTTP_PROXY="+proxy, "HTTPS_PROXY="+proxy, "no_proxy=", "NO_PROXY=")
		for i, url := range []string{"http://example.com", "https://example.com", plain} {
			d.want(t, clientOptions{URLs: []string{url}, variables: variables}, "put u s\n", "done\n")
			if want := int32(min(i+1, 2)); asked.Load() != want { // loopback has no proxy
				t.Errorf("after %s, the proxy was asked %d times, want %d", url, asked.Load(), want)
			}
		}
	})
	t.Run("no_proxy", func(t *testing.T) {
		variables := []string{"http_proxy=proxy:3128", "no_proxy=10.0.0.0/8, *.corp.example,internal,fd00::/8"}
		printed := python.runWith(t, variables, `import sys, headcount
for host in sys.argv[1:]:
    print(host, bool(headcount._find_proxy(headcount.urlsplit(f"http://{host}:8000"))))`,
			"10.1.2.3", "11.1.2.3", "[fd00::1]", "n1.corp.example", "n1.internal", "localhost", "[::1]", "example.com")
		if want := "10.1.2.3 False\n11.1.2.3 True\n[fd00::1] False\nn1.corp.example False\nn1.internal False\nlocalhost False\n[::1] False\nexample.com True\n"; printed != want {
			t.Errorf("these have a proxy:\n%s", printed)
		}
	})
}

func tunnel(w http.ResponseWriter, address string) {
	server, err := net.Dial("tcp", address)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer server.Close()
	client, _, _ := http.NewResponseController(w).Hijack()
	defer client.Close()
	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go io.Copy(client, server)
	io.Copy(server, client)
}

// A batch is stuck in the client's kernel, as behind a cut link, when its writer gives up. It must not arrive later.
func TestAWriteThatIsGivenUpStaysUnsent(t *testing.T) {
	testenv.Long(t, "waits for a timeout")
	t.Parallel()
	forEach(t, buildDrivers(t), "a full window", func(t *testing.T, d driver) {
		smallWindow := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
			return c.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 2048) })
		}}
		ln, err := smallWindow.Listen(context.Background(), "tcp", loopback(takePorts(t)))
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		o := clientOptions{URLs: []string{"http://" + ln.Addr().String()}, Timeout: 3600}
		d.want(t, o, numbered(1, 250, "add u# s\n")+"close 2\n", numbered(1, 250, "u# unknown -\n"))

		conn, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
			if body, err := io.ReadAll(r.Body); err == nil {
				t.Errorf("all %d bytes have arrived after the client's end", len(body))
			}
		}
	})
}
