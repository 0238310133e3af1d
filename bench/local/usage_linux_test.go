package local

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// What a process's children take is counted, while they run and when they have ended.
func TestUsageHasThatOfChildren(t *testing.T) {
	// The child ends after a second of processor time, however busy the machine is.
	ended := filepath.Join(t.TempDir(), "ended")
	const script = `sh -c 'ulimit -t 1; while :; do :; done'; : > "$0"; exec sleep 600`
	p, err := StartProcess(filepath.Join(t.TempDir(), "log"), exec.Command("sh", "-c", script, ended))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := Stop(p); err != nil {
			t.Error(err)
		}
	}()
	await(t, "the child's processor time", func() bool { return ProcessorTime([]int{p.Pid()}) >= 100*time.Millisecond })
	await(t, "the child to end", func() bool { _, err := os.Stat(ended); return err == nil })
	if took := ProcessorTime([]int{p.Pid()}); took < 500*time.Millisecond {
		t.Errorf("the child that has ended counts with %s, want a second", took)
	}
	if Memory([]int{os.Getpid()}) <= 0 || PeakMemory(os.Getpid()) <= 0 {
		t.Error("this process has no memory")
	}
}

// Processes end with the one that started them, also when that is killed.
func TestProcessesEndWithTheirOwner(t *testing.T) {
	pidFile := filepath.Join(t.TempDir(), "pid")
	if os.Getenv("LOCAL_OWNER") != "" {
		p, err := StartProcess(os.DevNull, exec.Command("sleep", "60"))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("/proc/"+strconv.Itoa(p.Pid()), os.Getenv("LOCAL_OWNER")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		return
	}
	owner := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	owner.Env = append(os.Environ(), "LOCAL_OWNER="+pidFile)
	if err := owner.Start(); err != nil {
		t.Fatal(err)
	}
	await(t, "the process to start", func() bool { _, err := os.Lstat(pidFile); return err == nil })
	if err := owner.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = owner.Wait() // it was killed
	await(t, "the process to end", func() bool { _, err := os.Stat(filepath.Join(pidFile, "stat")); return err != nil })
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}
