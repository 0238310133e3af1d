//go:build linux

package postgres

import (
	"os/exec"
	"path/filepath"
	"testing"

	"headcount/pg/pglocal"
	"headcount/systemtest/internal/harness"
)

// Own is a server that belongs to one test, and ends with it.
type Own struct {
	*pglocal.Server        // the last one started
	Database        string // URL

	t    testing.TB
	dir  string
	port int
}

// StartOwn starts a server with an empty database.
func StartOwn(t testing.TB) *Own {
	t.Helper()
	o := &Own{t: t, dir: filepath.Join(Dir(t), "postgres"), port: harness.FreePorts(t, 1)}
	o.Start()
	t.Cleanup(func() { o.Stop() })
	o.Database = CreateDatabase(t, o.URL(), "systemtest")
	return o
}

// Start starts the server after Stop or Kill.
func (o *Own) Start() { o.Server = Start(o.t, o.dir, o.port) }

// BackUp copies the server's files, and returns a function that sets it back to them. Both restart it.
func (o *Own) BackUp() (restore func()) {
	backup := filepath.Join(o.t.TempDir(), "backup")
	o.Stop()
	run(o.t, "cp", "-a", o.dir, backup)
	o.Start()
	return func() {
		o.Stop()
		run(o.t, "rm", "-r", o.dir)
		run(o.t, "cp", "-a", backup, o.dir)
		o.Start()
	}
}

func run(t testing.TB, program string, args ...string) {
	t.Helper()
	if said, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", program, err, said)
	}
}
