//go:build linux

package harness

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// InsideName is set in a test process that has namespaces of its own, to the command under test.
const InsideName = "HEADCOUNT_SYSTEMTEST_INSIDE"

// InNamespaces runs the calling test once more, in a process with network and mount namespaces of
// its own, and returns true when the caller is that process. Everything made there, addresses and
// mounts, ends with it. Where the kernel forbids that, it returns an error.
func InNamespaces(t *testing.T) (inside bool, err error) {
	t.Helper()
	if os.Getenv(InsideName) != "" {
		return true, nil
	}
	if err := unix.Access("/dev/net/tun", unix.R_OK|unix.W_OK); err != nil {
		return false, fmt.Errorf("using /dev/net/tun: %w", err)
	}
	args := append(slices.Clone(os.Args[1:]), "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$", "-test.v=true", "-test.count=1")
	again := exec.CommandContext(t.Context(), "/proc/self/exe", args...)
	again.Env = append(os.Environ(), InsideName+"="+Program)
	again.Stdout, again.Stderr = t.Output(), t.Output()
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if uid, gid := os.Getuid(), os.Getgid(); uid != 0 { // who may not, may where a user namespace is around it
		again.SysProcAttr.Cloneflags = syscall.CLONE_NEWUSER
		again.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		again.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
		again.SysProcAttr.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN, unix.CAP_SYS_ADMIN}
	}
	if err := again.Start(); err != nil {
		return false, fmt.Errorf("making network and mount namespaces: %w", err)
	}
	if err := again.Wait(); err != nil {
		t.Errorf("in namespaces of its own: %v", err)
	}
	return false, nil
}
