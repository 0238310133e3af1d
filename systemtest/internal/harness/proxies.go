//go:build linux

package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// StartProxy runs a program with a configuration until the test ends, and waits until it forwards.
func StartProxy(t *testing.T, program, address, config string, args ...string) (base string) {
	t.Helper()
	log := filepath.Join(t.ArtifactDir(), program+".log")
	p := StartProgram(t, Installed(t, program), program, log, log, append(args, WriteInput(t, program+".conf", config))...)
	t.Cleanup(func() {
		p.Kill()
		ReportLog(t, program, log)
	})
	base = "http://" + address
	Eventually(t, 10*time.Second, program+" forwarding", func() error { return Ready(&Node{Base: base}) })
	return base
}

// StartNginx runs nginx with its defaults, but for where its files are.
func StartNginx(t *testing.T, nodes []*Node) string { return startNginx(t, nodes, "") }

// StartDecodingNginx has a path in proxy_pass, which makes nginx decode and normalize the paths of requests.
func StartDecodingNginx(t *testing.T, nodes []*Node) string { return startNginx(t, nodes, "/") }

func startNginx(t *testing.T, nodes []*Node, path string) string {
	dir, address := t.TempDir(), Loopback(FreePorts(t, 1))
	config := "daemon off; master_process off; pid nginx.pid; events {} http { access_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += fmt.Sprintf("%s_temp_path %s/%[1]s;\n", kind, dir)
	}
	config += fmt.Sprintf("upstream nodes { server %s; server %s; server %s; }\n", nodes[0].HTTP, nodes[1].HTTP, nodes[2].HTTP)
	config += fmt.Sprintf("server { listen %s; location / { proxy_pass http://nodes%s; } } }\n", address, path)
	return StartProxy(t, "nginx", address, config, "-p", dir, "-e", "stderr", "-c")
}

// StartHAProxy runs deploy/haproxy.cfg with the addresses of these nodes. It sets the given variables to yes.
func StartHAProxy(t *testing.T, nodes []*Node, variables ...string) string {
	file, err := os.ReadFile("../deploy/haproxy.cfg")
	if err != nil {
		t.Fatal(err)
	}
	address := Loopback(FreePorts(t, 1))
	config := strings.NewReplacer("bind :8000", "bind "+address, "n1:8000", nodes[0].HTTP, "n2:8000", nodes[1].HTTP, "n3:8000", nodes[2].HTTP,
		"maxconn 16000", "maxconn 200", " resolvers docker resolve-prefer ipv4", "").Replace(string(file))
	for _, name := range variables {
		config = strings.Replace(config, "\nglobal\n", "\nglobal\n    setenv "+name+" yes\n", 1)
	}
	return StartProxy(t, "haproxy", address, config, "-db", "-f")
}
