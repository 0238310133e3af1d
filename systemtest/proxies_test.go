package systemtest

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// installed returns the path of a program, or skips the test.
func installed(t *testing.T, program string) string {
	t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		if path, err = exec.LookPath("/usr/sbin/" + program); err != nil {
			unavailable(t, fmt.Errorf("%w: make test-all installs it", err))
		}
	}
	return path
}

// startProxy runs a program with a configuration until the test ends, and waits until it forwards.
func startProxy(t *testing.T, program, address, config string, args ...string) (base string) {
	t.Helper()
	log := filepath.Join(t.ArtifactDir(), program+".log")
	p := startProgram(t, installed(t, program), program, log, log, append(args, writeInput(t, program+".conf", config))...)
	t.Cleanup(func() {
		p.kill()
		reportLog(t, program, log)
	})
	base = "http://" + address
	eventually(t, 10*time.Second, program+" forwarding", func() error { return ready(&node{base: base}) })
	return base
}

// startNginx runs nginx with its defaults, but for where its files are.
func startNginx(t *testing.T, nodes []*node) string {
	dir, address := t.TempDir(), loopback(freePorts(t, 1))
	config := "daemon off; master_process off; pid nginx.pid; events {} http { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += fmt.Sprintf("%s_temp_path %s/%[1]s;\n", kind, dir)
	}
	config += fmt.Sprintf("upstream nodes { server %s; server %s; server %s; }\n", nodes[0].http, nodes[1].http, nodes[2].http)
	config += fmt.Sprintf("server { listen %s; location / { proxy_pass http://nodes; } } }\n", address)
	return startProxy(t, "nginx", address, config, "-p", dir, "-e", "stderr", "-c")
}

// startHAProxy runs deploy/haproxy.cfg with the addresses of these nodes.
func startHAProxy(t *testing.T, nodes []*node) string {
	file, err := os.ReadFile("../deploy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	address := loopback(freePorts(t, 1))
	config := strings.NewReplacer("bind :8000", "bind "+address, "n1:8000", nodes[0].http, "n2:8000", nodes[1].http, "n3:8000", nodes[2].http,
		"maxconn 16000", "maxconn 200", " resolvers docker resolve-prefer ipv4", "").Replace(string(file))
	return startProxy(t, "haproxy", address, config, "-db", "-f")
}

// An import reads its users from a pipe, and each node is killed in turn while it sends them.
func TestImportThroughProxies(t *testing.T) {
	parallelHeavy(t)
	for name, start := range map[string]func(*testing.T, []*node) string{"nginx": startNginx, "HAProxy": startHAProxy} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, settings{})
			command := exec.CommandContext(t.Context(), headcountPath, "import", "-", "--url", start(t, c.nodes), "--segment", "vip", "--expires-in", "30d")
			var said strings.Builder
			command.Stdout, command.Stderr = &said, &said
			input, err := command.StdinPipe()
			if err = errors.Join(err, command.Start()); err != nil {
				t.Fatal(err)
			}
			fmt.Fprintln(input, "id")
			for i := 1; i <= 100_000; i++ {
				fmt.Fprintf(input, "%060d\n", i)
				switch n := c.nodes[i/30_000%3]; i % 30_000 {
				case 20_500: // a request of 10,000 has just begun
					c.kill(n)
				case 29_000:
					c.start(n)
				}
			}
			if err := errors.Join(input.Close(), command.Wait()); err != nil {
				t.Fatalf("%v: %s", err, &said)
			}
			c.waitReady(c.nodes...)
			for _, n := range c.nodes {
				runTool(t, "count", "vip", "--url", n.base).want(t, 0, "100000\n")
			}
		})
	}
}

func TestHAProxyForwardsNoErasing(t *testing.T) {
	parallelLight(t)
	base := startHAProxy(t, startCluster(t, settings{}).nodes)
	for _, line := range []string{"GET /cluster", "POST /cluster/leave", "DELETE /users/u1", "DELETE /segments/vip", "POST /segments/vip/replace?"} {
		method, path, _ := strings.Cut(line, " ")
		if err := wantReply(method, base+path, "", 403, "HEADCOUNT_FORWARD_"); err != nil {
			t.Error(err)
		}
	}
}

// HAProxy logs the requests that it refuses, that it cannot read, and that no node takes.
func TestHAProxyLogsNoIDs(t *testing.T) {
	parallelLight(t)
	c := newCluster(t, 1, settings{})
	c.startAll()
	c.waitReady(c.nodes...)
	base := startHAProxy(t, slices.Repeat(c.nodes, 3))
	c.kill(c.nodes...)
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
	eventually(t, 30*time.Second, "a line for each request", func() (err error) {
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
