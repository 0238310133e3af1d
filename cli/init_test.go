package cli

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headcount/config"
	"headcount/secure"
)

// internal/manual runs a cluster from what init writes.
func TestInitWritesAllOrNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	const good = "init site n1=a:8000 n2=[::1]:8000 --memory 1GiB --backup-to /b"
	t.Setenv(config.PostgresURLEnv, "")
	wantExit(t, good, exitUsage, "--no-postgres")
	t.Setenv(config.PostgresURLEnv, "postgres://u:p@db/d?sslmod=disable")
	wantExit(t, good, exitFailed, "sslmod")
	t.Setenv(config.PostgresURLEnv, "postgres://u:p@db/d?sslrootcert=/only/on/the/hosts")
	wantExit(t, "init site n1=a:8000", exitUsage, "--memory")
	wantExit(t, good+" n3=c", exitUsage, "ID=HOST:PORT")
	wantExit(t, good+" --backup-to b", exitUsage, "absolute")
	wantExit(t, good+" --host https://lb", exitUsage, "no host")
	wantExit(t, good+" n1=c:8000", exitUsage, "n1")
	wantExit(t, good+" ../n3=c:8000", exitUsage, "../n3")
	wantExit(t, good+" --memory much", exitUsage, "memory_bytes_max")
	wantExit(t, good+" --memory 8", exitUsage, "give a unit")
	if left, _ := os.ReadDir("."); len(left) > 0 {
		t.Fatalf("left behind: %v", left)
	}

	wantExit(t, good, exitOK, "wrote site")
	if c, err := config.Load("site/cluster.yml"); err != nil || c.Postgres.LagMax == 0 {
		t.Errorf("postgres.lag_max is not on: %v", err)
	}
	before, _ := os.ReadFile("site/admin.env")
	wantExit(t, good, exitFailed, "nothing was written")
	if after, _ := os.ReadFile("site/admin.env"); len(before) == 0 || !bytes.Equal(after, before) {
		t.Errorf("admin.env was %q, and is %q", before, after)
	}
	var files []string
	err := filepath.WalkDir("site/hosts/n2", func(path string, entry fs.DirEntry, _ error) error {
		info, err := os.Stat(path)
		if err == nil && !info.IsDir() {
			files = append(files, entry.Name()+map[bool]string{true: " (secret)"}[info.Mode()&0o077 == 0])
		}
		return err
	})
	const want = "ca.crt, gossip.keys (secret), node-n2.crt, node-n2.key (secret), cluster.yml, environment (secret), tokens.yml (secret)"
	if got := strings.Join(files, ", "); err != nil || got != want {
		t.Errorf("a host gets %s, %v", got, err)
	}
}

func TestARenewedCertificateKeepsItsNames(t *testing.T) {
	t.Chdir(t.TempDir())
	wantExit(t, "init site n1=a:8000 --memory 0 --backup-to /b --no-postgres --host lb,10.0.0.9", exitOK, "wrote")
	t.Chdir("site")
	for _, c := range [][2]string{{"", "a lb localhost 10.0.0.9 127.0.0.1 ::1"}, {"other", "a localhost other 127.0.0.1 ::1"}} {
		wantExit(t, "cert node n1 "+c[0], exitOK, "wrote")
		if got := strings.Join(hostsIn(secure.Dir("hosts/n1/certs").Node("n1")), " "); got != c[1] {
			t.Errorf("renewed with %q: %s", c[0], got)
		}
	}
}

func wantExit(t *testing.T, command string, exit int, words ...string) {
	t.Helper()
	var out bytes.Buffer
	got := Main(t.Context(), strings.Fields(command), &out, &out)
	for _, want := range words {
		if got != exit || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit status %d, want %d and %q:\n%s", command, got, exit, want, &out)
		}
	}
}
