package transport

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestMain runs more tests at a time than a small machine has processors, because they mostly wait for timeouts.
// With still more, their handshakes make probes miss their second on a busy machine.
func TestMain(m *testing.M) {
	// The same flag counts the fuzzer's workers, which do not wait.
	if !slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.fuzz=") }) {
		if err := flag.Set("test.parallel", "4"); err != nil {
			panic(err)
		}
	}
	m.Run()
}
