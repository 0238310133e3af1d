//go:build linux

package harness

import (
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"headcount/internal/failpoint"
)

// BuildWithFailpoints builds the command so that it can be held at its steps.
func BuildWithFailpoints(t *testing.T) string {
	t.Helper()
	return buildVariant(t, "headcount-failpoints", "-tags=failpoints", fmt.Sprint("-race=", RaceBuild))
}

// Trap holds a node at a step.
type Trap struct {
	cluster  *Cluster
	socket   string
	listener *net.UnixListener
}

// NewTrap serves the nodes that are started from now on. A test process can have only one.
func NewTrap(c *Cluster) *Trap {
	socket := filepath.Join(c.Dir, "steps")
	c.T.Setenv(failpoint.SocketVariable, socket)
	return &Trap{cluster: c, socket: socket}
}

// Arm has nodes wait at every step, until await has looked at it.
func (p *Trap) Arm() {
	var err error
	if p.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: p.socket}); err != nil {
		p.cluster.T.Fatal(err)
	}
}

// Await returns the first wanted node to reach a step in a group, and disarms the trap. The goroutine that has
// taken the step waits until it is released; the rest of its node goes on.
func (p *Trap) Await(step failpoint.Step, group string, wanted func(*Node) bool) (held *Node, release func()) {
	t := p.cluster.T
	t.Helper()
	defer func() { _ = p.listener.Close() }()
	deadline := time.Now().Add(Scaled(time.Minute))
	if err := p.listener.SetDeadline(deadline); err != nil {
		t.Fatal(err)
	}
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
		if err := conn.SetDeadline(deadline); err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Fscanln(conn, &pid, &reached, &in); err != nil {
			t.Fatalf("reading a step: %v", err)
		}
		for _, n := range p.cluster.Nodes {
			if reached == step && in == group && n.Process.PID() == pid && wanted(n) {
				return n, func() { conn.Close() }
			}
		}
		conn.Close()
	}
}
