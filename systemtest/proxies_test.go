package systemtest

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
)

// An import reads a stream of users, and each node is killed in turn while it sends them.
func TestImportThroughProxies(t *testing.T) {
	harness.ParallelHeavy(t)
	for name, start := range map[string]func(*testing.T, []*harness.Node) string{"nginx": harness.StartNginx, "HAProxy": func(t *testing.T, nodes []*harness.Node) string { return harness.StartHAProxy(t, nodes) }} {
		t.Run(name, func(t *testing.T) {
			c := harness.StartCluster(t, harness.Settings{})
			command := exec.CommandContext(t.Context(), harness.Program, "import", "-", "--stream", "--url", start(t, c.Nodes), "--segment", "vip", "--expires-in", "30d")
			var said strings.Builder
			command.Stdout, command.Stderr = &said, &said
			input, err := command.StdinPipe()
			if err = errors.Join(err, command.Start()); err != nil {
				t.Fatal(err)
			}
			fmt.Fprintln(input, "id")
			for i := 1; i <= 100_000; i++ {
				fmt.Fprintf(input, "%060d\n", i)
				switch n := c.Nodes[i/30_000%3]; i % 30_000 {
				case 20_500: // a request of 10,000 has just begun
					c.Kill(n)
				case 29_000:
					c.Start(n)
				}
			}
			if err := errors.Join(input.Close(), command.Wait()); err != nil {
				t.Fatalf("%v: %s", err, &said)
			}
			c.WaitReady(c.Nodes...)
			for _, n := range c.Nodes {
				harness.Command(t, "count", "vip", "--url", n.Base).Want(t, 0, "100000\n")
			}
		})
	}
}

func TestAProxyThatDecodesPathsChangesNoRequest(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.StartCluster(t, harness.Settings{})
	base := harness.StartDecodingNginx(t, c.Nodes)
	run := func(args ...string) harness.Result { return harness.Command(t, append(args, "--url", base)...) }
	for _, membership := range [][2]string{{"/q3Zk=", "vip"}, {"a/b", "vip"}, {"u1", "vip"}, {"u1", "../../u1"}, {"u2", "a/b"}, {"u3", "a/b"}, {"u3", "/vip"}} {
		run("put", membership[0], membership[1], "--expires-in", "30d").Want(t, 0, "created")
	}
	run("get", "/q3Zk=").Want(t, 0, "vip")
	run("get", "u3", "/vip").Want(t, 0, "2")
	run("rm", "/q3Zk=", "--suppress", "none").Want(t, 0, "erased")
	run("rm", "a/b", "--suppress", "never").Want(t, 0, "")
	run("rm", "u1", "../../u1").Want(t, 0, "deleted")
	run("rm", "u2", "a/b").Want(t, 0, "deleted")
	run("empty", "/vip", "--yes").Want(t, 1, "a proxy has changed the path")
	for title, want := range map[string]string{"vip": "1\n", "../../u1": "0\n", "a/b": "1\n", "/vip": "1\n"} {
		run("count", title).Want(t, 0, want)
	}
}

func TestHAProxyForwardsNoErasing(t *testing.T) {
	harness.ParallelLight(t)
	base := harness.StartHAProxy(t, harness.StartCluster(t, harness.Settings{PostgresURL: postgres.NewDatabase(t)}).Nodes)
	for _, args := range [][]string{{"saved", "put", "both", "a AND b"}, {"saved", "rm", "both"}, {"watch", "a/b"}, {"unwatch", "a/b"}} {
		harness.Command(t, append(args, "--url", base)...).Want(t, 0, "")
	}
	for _, line := range []string{
		"GET /cluster", "POST /cluster/leave", "DELETE /users/u1", "DELETE /segments/vip", "POST /segments/vip/replace?",
		"DELETE /segments/watch", "DELETE /segments/vip%2Fwatch", "DELETE /segments/vip?/watch", "DELETE /users/audiences/segments/watch",
	} {
		method, path, _ := strings.Cut(line, " ")
		if err := harness.WantReply(method, base+path, "", 403, "HEADCOUNT_FORWARD_"); err != nil {
			t.Error(err)
		}
	}
}

// A node's 503 may come after the client has left, and has sent the opposite write. So only a read goes on to another node.
func TestHAProxyRepeatsNoWrite(t *testing.T) {
	harness.Installed(t, "haproxy")
	var arrived atomic.Int32
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			arrived.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer refusing.Close()
	n := &harness.Node{HTTP: refusing.Listener.Addr().String()}
	base := harness.StartHAProxy(t, []*harness.Node{n, n, n}, "HEADCOUNT_FORWARD_ERASING")
	for request, want := range map[string]int32{
		"POST /users": 1, "PUT /audiences/a": 1, "POST /uploads": 1, "DELETE /users/u1": 1, "DELETE /users/lookup": 1, "DELETE /users/lookup/segments/s": 1,
		"GET /users/u1": 3, "POST /users/lookup": 3, "POST /audience/count": 3,
	} {
		method, path, _ := strings.Cut(request, " ")
		if err := harness.WantReply(method, base+path, "", http.StatusServiceUnavailable, ""); err != nil {
			t.Error(err)
		}
		if got := arrived.Swap(0); got != want {
			t.Errorf("%s was sent %d times, want %d", request, got, want)
		}
	}
}

// HAProxy logs the requests that it refuses, that it cannot read, and that no node takes.
func TestHAProxyLogsNoIDs(t *testing.T) {
	harness.ParallelLight(t)
	c := harness.NewCluster(t, 1, harness.Settings{})
	c.StartAll()
	c.WaitReady(c.Nodes...)
	base := harness.StartHAProxy(t, slices.Repeat(c.Nodes, 3))
	c.Kill(c.Nodes...)
	requests := []struct{ line, logged string }{
		{"DELETE /users/secret-user", " 403 .* DELETE users"},
		{"GET /users/secret-user/segments/vip", " 503 .* GET users"},
		{"GET /segments/count?id=secret-user", " 503 .* GET segments"},
		{"POST /secret-user", " 503 .* POST -"},
		{"GET /users/secret-user and more", " 400 .*BADREQ"},
	}
	for _, r := range requests {
		conn, err := net.Dial("tcp", strings.TrimPrefix(base, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: headcount\r\nReferer: /users/secret-user\r\n\r\n", r.line)
	}
	var log []byte
	harness.Eventually(t, 30*time.Second, "a line for each request", func() (err error) {
		log, err = os.ReadFile(filepath.Join(t.ArtifactDir(), "haproxy.log"))
		for _, r := range requests {
			if !regexp.MustCompile(r.logged).Match(log) {
				err = errors.Join(err, fmt.Errorf("none matches %q", r.logged))
			}
		}
		return err
	})
	if strings.Contains(string(log), "secret-user") {
		t.Errorf("the log has a user's ID:\n%s", log)
	}
}
