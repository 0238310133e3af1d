//go:build linux

package harness

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// devStartMax allows for making and starting a PostgreSQL server.
const devStartMax = 2 * time.Minute

// Dev is a run of `headcount dev`: a process that runs three more.
type Dev struct {
	t      testing.TB
	port   int
	stdout string // path; of this run alone
	*Process
}

// StartDev runs dev on a data directory and waits for its ready line.
func StartDev(t testing.TB, port int, dir, run string) *Dev {
	t.Helper()
	d := &Dev{t: t, port: port, stdout: filepath.Join(dir, run+".out")}
	stderr := filepath.Join(dir, run+".err")
	d.Process = StartProcess(t, "dev", d.stdout, stderr,
		"dev", "--port", strconv.Itoa(port), "--data", filepath.Join(dir, "data"))
	t.Cleanup(func() {
		d.End()
		d.Kill()
		ReportRepeatedKey(t, "dev", stderr)
		ReportLog(t, "dev", stderr)
		if t.Failed() {
			t.Logf("what dev printed:\n%s", LastLines([]byte(d.Printed()), 60))
		}
	})
	Eventually(t, devStartMax, "dev printing ready", func() error {
		if !d.Running() {
			t.Fatalf("dev ended before it was ready: %v", d.Err)
		}
		if !regexp.MustCompile(`(?m)^ready`).MatchString(d.Printed()) {
			return fmt.Errorf("it printed %q so far", d.Printed())
		}
		return nil
	})
	return d
}

// End interrupts dev, and kills what it may have left.
func (d *Dev) End() {
	if d.Running() {
		if err := d.Stop(syscall.SIGINT, Deadline(30*time.Second)); err != nil {
			d.t.Error(err)
		}
	}
	for _, pid := range d.PIDs() {
		if IsHeadcount(pid) {
			d.t.Errorf("dev left the process of a node behind: pid %d", pid)
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// Printed returns the standard output so far.
func (d *Dev) Printed() string {
	text, err := os.ReadFile(d.stdout)
	if err != nil {
		d.t.Errorf("reading what dev printed: %v", err)
	}
	return string(text)
}

// Base is the URL of the i-th node, from 0.
func (d *Dev) Base(i int) string { return "http://" + Loopback(d.port+i) }

// NodeLine matches what dev prints when it starts a node: its ID, process and URL.
var NodeLine = regexp.MustCompile(`(?m)^node (n\d) pid (\d+) (http://\S+)`)

// PID returns the newest process of a node. Nodes start side by side: their lines
// come in any order.
func (d *Dev) PID(id string) int {
	d.t.Helper()
	newest := 0
	for _, line := range NodeLine.FindAllStringSubmatch(d.Printed(), -1) {
		if line[1] == id {
			newest, _ = strconv.Atoi(line[2]) // digits, by the pattern
		}
	}
	if newest == 0 {
		d.t.Fatalf("dev printed no line of node %s", id)
	}
	return newest
}

// PIDs returns the process of every node line so far, oldest first.
func (d *Dev) PIDs() []int {
	var pids []int
	for _, line := range NodeLine.FindAllStringSubmatch(d.Printed(), -1) {
		pid, err := strconv.Atoi(line[2])
		if err != nil {
			d.t.Fatalf("node line %q: %v", line[0], err)
		}
		pids = append(pids, pid)
	}
	return pids
}

// IsHeadcount says whether a pid is a live process of the command under test.
func IsHeadcount(pid int) bool {
	path, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil && path == Program
}

// Database returns the URL that dev printed for its private PostgreSQL.
func (d *Dev) Database() string {
	d.t.Helper()
	line := regexp.MustCompile(`(?m)^postgres (postgres(?:ql)?://\S+)`).FindStringSubmatch(d.Printed())
	if line == nil {
		d.t.Fatalf("dev printed no line with PostgreSQL's URL:\n%s", d.Printed())
	}
	return line[1]
}
