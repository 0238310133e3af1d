package testenv

import (
	"fmt"
	"os/exec"
	"sync"
	"testing"
)

// nodeJSRelease is the oldest release that runs the Node.js client. scripts/deps.sh asks for the same.
const nodeJSRelease = 26

// NeedNodeJS ends a test on a machine whose Node.js is missing or too old for the client.
func NeedNodeJS(t testing.TB) {
	t.Helper()
	if err := checkNodeJS(); err != nil {
		Unavailable(t, fmt.Errorf("it needs Node.js %d or later: %w", nodeJSRelease, err))
	}
}

var checkNodeJS = sync.OnceValue(func() error {
	version, err := exec.Command("node", "--version").Output()
	if err != nil {
		return err
	}
	var release int
	if _, err := fmt.Sscanf(string(version), "v%d.", &release); err != nil || release < nodeJSRelease {
		return fmt.Errorf("node --version prints %q", version)
	}
	return nil
})
