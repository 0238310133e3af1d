package systemtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"headcount/systemtest/internal/harness"
	"headcount/systemtest/internal/postgres"
	"headcount/systemtest/internal/workload"
)

// The README's first minute, and what may happen in it.
func TestReadmeExample(t *testing.T) {
	harness.ParallelLight(t)
	dir, port := postgres.Dir(t), harness.FreePorts(t, 40)
	d := harness.StartDev(t, port, dir, "first")
	wantNodeLines(t, d)
	if line := "\nconsole " + d.Base(0) + "/console\n"; !strings.Contains(d.Printed(), line) {
		t.Errorf("dev does not print %q", line)
	}

	expiry := time.Now().Add(24 * time.Hour).Unix()
	example := workload.NewRecord("fsas42aa3af", "1aa1x", expiry)
	for range 2 { // the second changes nothing
		workload.MustWrite(t, &harness.Node{ID: "n1", Base: d.Base(0)}, example)
		for i := range 3 {
			harness.Eventually(t, 10*time.Second, "the example's count on "+d.Base(i), func() error { return hasExample(d, i) })
		}
	}
	want := workload.Model{}
	want.Write(example)
	database := d.Database()
	waitTable(t, database, want)

	killed := d.PID("n2")
	if err := syscall.Kill(killed, syscall.SIGKILL); err != nil {
		t.Fatalf("killing n2, pid %d: %v", killed, err)
	}
	harness.Eventually(t, 30*time.Second, "dev starting n2 again", func() error {
		if pid := d.PID("n2"); pid == killed || !harness.IsHeadcount(pid) {
			return fmt.Errorf("its process is %d, and %d was killed", pid, killed)
		}
		return hasExample(d, 1)
	})
	if pids := d.PIDs(); len(pids) != 4 {
		t.Errorf("dev started the processes %v, want three and one", pids)
	}

	postgres := postmaster(t, filepath.Join(dir, "data", "postgres"))
	if err := syscall.Kill(postgres, syscall.SIGKILL); err != nil {
		t.Fatalf("killing PostgreSQL, pid %d: %v", postgres, err)
	}
	meanwhile := workload.NewRecord("another", "1aa1x", expiry)
	workload.MustWrite(t, &harness.Node{ID: "n1", Base: d.Base(0)}, meanwhile)
	want.Write(meanwhile)
	waitTable(t, database, want)
	gone := harness.Request{Method: "DELETE", URL: d.Base(0) + "/users/another"}
	if got, err := harness.Send(context.Background(), gone); err != nil || got.Status != 200 {
		t.Fatalf("erasing a user: %v, %v", got, err)
	}
	delete(want, meanwhile.Membership)

	d.End()
	if !isClosed(d.Base(0)) || !isClosed(d.Base(1)) || !isClosed(d.Base(2)) {
		t.Error("a port still answers after dev was interrupted")
	}
	if _, err := workload.ReadTable(context.Background(), database); err == nil {
		t.Error("the private PostgreSQL still runs after dev was interrupted")
	}

	d = harness.StartDev(t, port, dir, "second")
	for i := range 3 {
		harness.Eventually(t, 5*time.Second, "the example's count after a restart", func() error { return hasExample(d, i) })
	}
	waitTable(t, d.Database(), want)
}

// postmaster returns the process of the private PostgreSQL.
func postmaster(t *testing.T, dir string) int {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "data", "postmaster.pid"))
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.SplitN(string(text), "\n", 2)[0])
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

func wantNodeLines(t *testing.T, d *harness.Dev) {
	t.Helper()
	lines := harness.NodeLine.FindAllStringSubmatch(d.Printed(), -1)
	if len(lines) != 3 {
		t.Fatalf("dev printed %d node lines, want 3:\n%s", len(lines), d.Printed())
	}
	for _, line := range lines {
		if i := int(line[1][1] - '1'); i > 2 || line[3] != d.Base(i) {
			t.Errorf("%q: this node is not at its port", line[0])
		}
		if pid, _ := strconv.Atoi(line[2]); !harness.IsHeadcount(pid) {
			t.Errorf("%q: this process is not the command", line[0])
		}
	}
}

func hasExample(d *harness.Dev, i int) error {
	got, err := harness.Send(context.Background(), harness.Request{Method: "GET", URL: d.Base(i) + "/segments/count"})
	if err != nil {
		return err
	}
	if want := `[{"title":"1aa1x","usersCount":1}]`; strings.TrimSpace(string(got.Body)) != want {
		return fmt.Errorf("it answers %v, want %s", got, want)
	}
	return nil
}

func waitTable(t *testing.T, database string, want workload.Model) {
	t.Helper()
	harness.Eventually(t, 30*time.Second, "the users table", func() error {
		got, err := workload.ReadTable(context.Background(), database)
		if err != nil {
			return err
		}
		return workload.SameMap(got, want)
	})
}

func isClosed(base string) bool {
	_, err := harness.Send(context.Background(), harness.Request{Method: "GET", URL: base + "/healthz"})
	return err != nil && harness.NeverSent(err)
}

// dev without PostgreSQL says so, and how to change that, in one line.
func TestDevWithoutPostgres(t *testing.T) {
	harness.ParallelLight(t)
	dir, port := t.TempDir(), harness.FreePorts(t, 40)
	out := filepath.Join(dir, "out")
	p := harness.StartProcess(t, "dev", out, out, "dev", "--port", strconv.Itoa(port), "--data", filepath.Join(dir, "data"), "--postgres", "none")
	t.Cleanup(func() { p.Kill(); harness.ReportLog(t, "dev", out) })
	harness.Eventually(t, 40*time.Second, "dev printing ready", func() error {
		text, err := os.ReadFile(out)
		if err != nil {
			return err
		}
		if !regexp.MustCompile(`(?m)^ready`).Match(text) {
			return errors.New("not yet")
		}
		return nil
	})
	text, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	if !regexp.MustCompile(`(?mi)^.*(postgres).*(not copied|nowhere|not kept).*$|^.*(not copied|nowhere).*postgres.*$`).Match(text) {
		t.Errorf("dev does not say that users are not copied to PostgreSQL:\n%s", text)
	}
	if err := p.Stop(syscall.SIGINT, harness.Scaled(30*time.Second)); err != nil {
		t.Error(err)
	}
}

// Nothing of dev outlives it, even when it is killed.
func TestDevKilled(t *testing.T) {
	harness.ParallelLight(t)
	dir := postgres.Dir(t)
	d := harness.StartDev(t, harness.FreePorts(t, 40), dir, "killed")
	pids := append(d.PIDs(), postmaster(t, filepath.Join(dir, "data", "postgres")))
	d.Kill()
	harness.Eventually(t, harness.Scaled(30*time.Second), "the end of everything that dev started", func() error {
		for _, pid := range pids {
			if _, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); err == nil { // a zombie has none
				return fmt.Errorf("process %d of %v still runs", pid, pids)
			}
		}
		return nil
	})
}
