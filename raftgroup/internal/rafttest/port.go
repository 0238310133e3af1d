package rafttest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"testing"

	"headcount/transport"
)

// NewPort returns the peer port of a node. dial may be nil.
func NewPort(node string, ln net.Listener, dial func(ctx context.Context, address string) (net.Conn, error)) *transport.Transport {
	return transport.New(transport.Config{
		Cluster: "test", Node: node, Listener: ln, Dial: dial, Logger: slog.New(slog.DiscardHandler),
		InstanceOf:        func(string) transport.Instance { return transport.Instance{} },
		AcceptUnaddressed: func() bool { return true },
	})
}

var (
	portFirst, portLast int32
	portNext            atomic.Int32
)

// UsePorts gives a package's tests the ports from first up to last. Each package needs its own, because
// tests go on sending to the ports of nodes that they have stopped. The ports must lie below those that
// the system gives to outgoing connections, or one of these might take a port before a node listens on it.
func UsePorts(first, last int32) {
	portFirst, portLast = first, last
	portNext.Store(int32(os.Getpid()) % (last - first))
}

// Listen listens on a free loopback port.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	for range portLast - portFirst {
		ln, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", portFirst+portNext.Add(1)%(portLast-portFirst)))
		if err == nil {
			return ln
		}
	}
	t.Fatal("no port is free")
	return nil
}
