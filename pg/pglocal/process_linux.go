package pglocal

import (
	"bytes"
	"fmt"
	"os"
)

// commandOf returns the command line of a live process, or "".
func commandOf(pid int) string {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return ""
	}
	return string(bytes.ReplaceAll(line, []byte{0}, []byte{' '}))
}
