//go:build linux

package harness

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"headcount/internal/testenv"
)

// Ports are taken from below the range that Linux gives to outgoing connections
// (32768 up): a node that is down for a while must find its port free again.
const (
	portFirst = 18_000
	portLast  = 31_000
)

// ports are handed out in order, so that no test gets those of another test's node that is down.
// Each test process starts at a place of its own.
var ports = struct {
	sync.Mutex
	next int
}{next: portFirst + os.Getpid()%100*120}

// FreePorts returns the first of n consecutive loopback ports on which nothing
// listens, TCP or UDP.
func FreePorts(t testing.TB, n int) int {
	t.Helper()
	ports.Lock()
	defer ports.Unlock()
	for range (portLast - portFirst) / n {
		if ports.next+n > portLast {
			ports.next = portFirst
		}
		first := ports.next
		ports.next += n
		if testenv.PortsFree(first, n) {
			return first
		}
	}
	t.Fatalf("no %d free consecutive ports between %d and %d", n, portFirst, portLast)
	return 0
}

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
