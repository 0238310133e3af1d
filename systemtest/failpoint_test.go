package systemtest

import (
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"headcount/internal/failpoint"
)

// buildWithFailpoints builds the command so that it can be held at its steps.
func buildWithFailpoints(t *testing.T) string {
	t.Helper()
	return buildVariant(t, "headcount-failpoints", "-tags=failpoints", fmt.Sprint("-race=", raceBuild))
}

// trap holds a node at a step.
type trap struct {
	cluster  *cluster
	socket   string
	listener *net.UnixListener
}

// newTrap serves the nodes that are started from now on. A test process can have only one.
func newTrap(c *cluster) *trap {
	socket := filepath.Join(c.dir, "steps")
	c.t.Setenv(failpoint.SocketVariable, socket)
	return &trap{cluster: c, socket: socket}
}

// arm has nodes wait at every step, until await has looked at it.
func (p *trap) arm() {
	var err error
	if p.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: p.socket}); err != nil {
		p.cluster.t.Fatal(err)
	}
}

// await returns the first wanted node to reach a step in a group, and disarms the trap. The goroutine that has
// taken the step waits until it is released; the rest of its node goes on.
func (p *trap) await(step failpoint.Step, group string, wanted func(*node) bool) (held *node, release func()) {
	t := p.cluster.t
	t.Helper()
	defer p.listener.Close()
	deadline := time.Now().Add(scaled(time.Minute))
	p.listener.SetDeadline(deadline)
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			t.Fatalf("%s was not reached in %s: %v", step, group, err)
		}
		var (
			pid     int
			reached failpoint.Step
			in      string
		)
		conn.SetDeadline(deadline)
		if _, err := fmt.Fscanln(conn, &pid, &reached, &in); err != nil {
			t.Fatalf("reading a step: %v", err)
		}
		for _, n := range p.cluster.nodes {
			if reached == step && in == group && n.process.cmd.Process.Pid == pid && wanted(n) {
				return n, func() { conn.Close() }
			}
		}
		conn.Close()
	}
}
