//go:build linux

package postgres

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"headcount/internal/testenv"
	"headcount/pg/pglocal"
	"headcount/systemtest/internal/harness"
)

// Standby makes a standby that has what the server has now, and gets nothing more. failOver kills the server, and starts
// and promotes the standby at the same address. Unless skew is 0, its clock is wrong by that.
func (o *Own) Standby(skew time.Duration) (failOver func()) {
	dir := filepath.Join(Dir(o.t), "standby")
	o.Stop()
	run(o.t, "cp", "-a", filepath.Join(o.dir, "data"), dir)
	o.Start()
	harness.WriteText(o.t, "", dir, "standby.signal")
	environment := os.Environ()
	if skew != 0 {
		libraries, _ := filepath.Glob("/usr/lib/*/faketime/libfaketime.so.1") // the pattern is valid
		if libraries == nil {
			testenv.Unavailable(o.t, errors.New("libfaketime is missing: run scripts/deps.sh faketime"))
		}
		environment = append(environment, "LD_PRELOAD="+libraries[0], fmt.Sprintf("FAKETIME=%+.0f", skew.Seconds()), "DONT_FAKE_MONOTONIC=1")
	}
	return func() {
		o.Kill()
		programs, _ := pglocal.Find()
		server := exec.Command(filepath.Join(programs, "postgres"), "-D", dir, "-p", fmt.Sprint(o.port), "-h", "127.0.0.1", "-k", "")
		var log strings.Builder
		server.Dir, server.Env, server.Stderr = dir, environment, &log
		if info, err := os.Stat(dir); err == nil && os.Geteuid() == 0 {
			owner := info.Sys().(*syscall.Stat_t)
			server.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: owner.Uid, Gid: owner.Gid}}
		}
		if err := server.Start(); err != nil {
			o.t.Fatal(err)
		}
		o.t.Cleanup(func() {
			if err := errors.Join(server.Process.Signal(syscall.SIGQUIT), server.Wait()); err != nil {
				o.t.Errorf("the standby: %v\n%s", err, &log)
			}
		})
		harness.Eventually(o.t, waitMax, "the promotion", func() error { return TryExecute(o.Database, `SELECT pg_promote() WHERE pg_is_in_recovery()`) })
	}
}
