package cli

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headcount/internal/config"
	"headcount/internal/testenv"
)

// freeDevPort returns a value for dev's --port, from a range that no other package's tests and no `make run` use.
func freeDevPort(t *testing.T) int {
	t.Helper()
	const block = devPostgresPort + 1
	for first := 11_200; first < 11_600; first += block {
		if testenv.PortsFree(first, block) {
			return first
		}
	}
	t.Fatal("no ports are free for dev")
	return 0
}

func TestEveryCommandRefusesAParameterByName(t *testing.T) {
	var addresses []any
	var taken []net.Listener
	for range 3 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		addresses, taken = append(addresses, listener.Addr()), append(taken, listener)
	}
	for _, listener := range taken {
		listener.Close()
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "cluster.yml")
	text := fmt.Sprintf("nodes:\n  - {id: n1, http: %q, peer: %q, gossip: %q, data: %q}\n", append(addresses, filepath.Join(dir, "n1"))...)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(config.PostgresURLEnv, fmt.Sprintf("postgres://headcount:geheim@%s/d?gssencmode=require", addresses[0]))
	t.Setenv(urlVariable, fmt.Sprint("http://", addresses[0]))
	node := " --config " + file + " --node n1"
	dev := fmt.Sprintf("dev --data %s --port %d", filepath.Join(dir, "dev"), freeDevPort(t))
	for _, args := range []string{
		"serve --check --config " + file, "serve --check" + node, "serve" + node, "restore --from postgres" + node, dev,
		"migrate up", "migrate down", "verify", "export", "export --segment s", "import --from postgres",
	} {
		var out bytes.Buffer
		status := Main(t.Context(), strings.Fields(args), &out, &out)
		if said := out.String(); status == exitOK || !strings.Contains(said, "gssencmode other than") || strings.Contains(said, "geheim") {
			t.Errorf("headcount %s: status %d, %q; want a refusal by name, without the password", args, status, said)
		}
	}

	// The file for all nodes may be checked on a machine that is none of them.
	t.Setenv(config.PostgresURLEnv, fmt.Sprintf("postgres://%s/d?sslrootcert=%s", addresses[0], filepath.Join(dir, "missing.crt")))
	for args, valid := range map[string]bool{"serve --check --config " + file: true, "serve --check" + node: false} {
		var out bytes.Buffer
		if status := Main(t.Context(), strings.Fields(args), &out, &out); (status == exitOK) != valid || strings.Contains(out.String(), "missing.crt") == valid {
			t.Errorf("headcount %s without the root certificate: status %d, %q", args, status, &out)
		}
	}
}
