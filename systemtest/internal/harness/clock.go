//go:build linux

package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// clockHook reads how many seconds the wall clock is off from the file beside the program.
const clockHook = `package main

import (
	"fmt"
	"os"
	"time"
)

func init() {
	program, _ := os.Executable()
	read := func() {
		if text, err := os.ReadFile(program + ".clock"); err == nil {
			fmt.Sscan(string(text), &time.ClockOffset)
		}
	}
	read()
	go func() {
		for range time.Tick(50 * time.Millisecond) {
			read()
		}
	}()
}
`

// BuildWithClock builds the command so that its wall clock can be wrong, and its monotonic one
// stays right: the standard library is replaced for this build, since Go programs take the time
// from the kernel without a call that could be intercepted.
func BuildWithClock(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	original := filepath.Join(strings.TrimSpace(string(goroot)), "src/time/time.go")
	source, err := os.ReadFile(original)
	if err != nil {
		t.Fatal(err)
	}
	const now = "\tsec, nsec, mono := runtimeNow()\n"
	if strings.Count(string(source), now) != 1 {
		t.Fatal("time.Now looks different in this version of Go: mend buildWithClock")
	}
	shifted := strings.Replace(string(source), now, now+"\tsec += ClockOffset\n", 1) +
		"\n// ClockOffset is added to the wall clock.\nvar ClockOffset int64\n"
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	replace := map[string]string{original: filepath.Join(dir, "time.go"), filepath.Join(root, "clock_hook.go"): filepath.Join(dir, "hook.go")}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{"time.go": shifted, "hook.go": clockHook, "overlay.json": string(overlay)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return buildVariant(t, "headcount-clock", "-overlay", filepath.Join(dir, "overlay.json"))
}

// GiveClock has a node run the program of BuildWithClock, by a link of its own beside which its clock's file lies.
func (c *Cluster) GiveClock(n *Node, program string) {
	c.T.Helper()
	n.Program = filepath.Join(c.Dir, n.ID+"-headcount")
	if err := os.Link(program, n.Program); err != nil {
		c.T.Fatal(err)
	}
}

// SetClock puts the wall clock of a node off by so much. The node has had GiveClock.
func SetClock(t testing.TB, n *Node, offset time.Duration) {
	t.Helper()
	path := n.Program + ".clock"
	if err := os.WriteFile(path+".new", fmt.Append(nil, int64(offset/time.Second)), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}
