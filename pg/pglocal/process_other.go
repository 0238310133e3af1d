//go:build !linux

package pglocal

import (
	"os/exec"
	"strconv"
)

// commandOf returns the command line of a live process, or "".
func commandOf(pid int) string {
	line, err := exec.Command("ps", "-ww", "-o", "command=", "-p", strconv.Itoa(pid)).Output()
	if err != nil {
		return ""
	}
	return string(line)
}
