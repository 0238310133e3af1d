package manual

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"headcount/internal/testenv"
)

// These tests take blocks of ports that no other package and no `make run` uses, below those of outgoing
// connections. The range leaves out 10080, to which fetch refuses to connect.
const (
	portFirst, portLast = 10_100, 11_100
	portsInBlock        = 40
	portOfPages         = 8000
)

// takePorts returns the first port of a free block. It listens on the last one until the test ends, so that another
// run of these tests leaves the block alone even while a node is down.
func takePorts(t *testing.T) int {
	t.Helper()
	for first := portFirst; first < portLast; first += portsInBlock {
		last := first + portsInBlock - 1
		claim, err := net.Listen("tcp", loopback(last))
		if err != nil {
			continue
		}
		if testenv.PortsFree(first, last-first) {
			t.Cleanup(func() { claim.Close() })
			return first
		}
		claim.Close()
	}
	t.Fatalf("no %d ports are free between %d and %d", portsInBlock, portFirst, portLast)
	return 0
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

var portInPage = regexp.MustCompile(`\b80[0-3]\d\b`)

func movePorts(page string, first int) string {
	return portInPage.ReplaceAllStringFunc(page, func(text string) string {
		port, _ := strconv.Atoi(text)
		return strconv.Itoa(first + port - portOfPages)
	})
}

func needPrograms(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if program == "node" {
			testenv.NeedNodeJS(t)
		} else if _, err := exec.LookPath(program); err != nil {
			testenv.Unavailable(t, err)
		}
	}
}

// environment returns the environment variables of a reader who has no cluster, database or proxy of their own, and no colors.
func environment() []string {
	inherited := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "HEADCOUNT_") || strings.HasPrefix(variable, "PG") ||
			strings.HasPrefix(variable, "MAKE") || strings.HasPrefix(variable, "FORCE_COLOR=")
	})
	return append(inherited, "no_proxy=127.0.0.1", "LC_ALL=C", "PSQLRC="+os.DevNull)
}
