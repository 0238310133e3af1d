// Package bouncer runs PgBouncer in front of a test's database. Each function returns the URL to connect to, and PgBouncer ends
// with the test.
package bouncer

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/child"
	"headcount/internal/testenv"
)

// InSessionMode returns the URL of a database through a PgBouncer that ends with the test. Port 0 is any.
func InSessionMode(t testing.TB, database string, port int) string {
	t.Helper()
	return start(t, database, port, "pool_mode = session")
}

// WithPoolSize is like [InSessionMode], with another number of connections than PgBouncer's 20.
func WithPoolSize(t testing.TB, database string, port, size int) string {
	t.Helper()
	return start(t, database, port, fmt.Sprint("pool_mode = session\ndefault_pool_size = ", size))
}

// InTransactionMode is like [InSessionMode], with fewer connections than clients.
func InTransactionMode(t testing.TB, database string, port int) string {
	t.Helper()
	return start(t, database, port, "pool_mode = transaction\ndefault_pool_size = 2") + "&default_query_exec_mode=exec"
}

func start(t testing.TB, database string, port int, mode string) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	testenv.Long(t, "needs PgBouncer")
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/pgbouncer"); err != nil {
			testenv.Unavailable(t, fmt.Errorf("%w: make test-all installs it", err))
		}
	}
	version, err := exec.Command(program, "--version").Output()
	must(err)
	if string(version) >= "PgBouncer 1.21" { // all are to behave like those before, which cannot pass prepared statements on
		mode += "\nmax_prepared_statements = 0"
	}
	config, err := pgx.ParseConfig(database)
	must(err)
	listener, err := net.Listen("tcp4", fmt.Sprint("127.0.0.1:", port))
	must(err)
	address := listener.Addr().(*net.TCPAddr)
	must(listener.Close())
	dir, err := os.MkdirTemp("", "pgbouncer-")
	must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(os.Chmod(dir, 0o755))
	path := filepath.Join(dir, "pgbouncer.ini")
	must(os.WriteFile(path, fmt.Appendf(nil, `[databases]
%s = host=%s port=%d user=%s password=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = any
%s
`, config.Database, config.Host, config.Port, config.User, config.Password, address.Port, mode), 0o644))

	var said strings.Builder
	command := exec.Command(program, path)
	command.Stderr = &said
	if os.Getuid() == 0 { // which PgBouncer refuses
		const nobody = 65534
		command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	ended, err := child.Start(command, syscall.SIGKILL)
	must(err)
	t.Cleanup(func() {
		_ = command.Process.Kill() // it may have ended
		if <-ended; t.Failed() {
			t.Logf("pgbouncer said:\n%s", said.String())
		}
	})

	pooled := url.URL{Scheme: "postgres", User: url.UserPassword(config.User, config.Password), Host: address.String(), Path: config.Database, RawQuery: "sslmode=disable"}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ; ; time.Sleep(5 * time.Millisecond) {
		conn, err := pgx.Connect(ctx, pooled.String())
		if err == nil {
			must(conn.Close(ctx))
			return pooled.String()
		}
		if ctx.Err() != nil {
			t.Fatalf("PgBouncer takes no connection: %v", err)
		}
	}
}
