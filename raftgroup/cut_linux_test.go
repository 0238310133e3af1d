package raftgroup

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"headcount/internal/testenv"
	"headcount/raftgroup/internal/rafttest"
)

// cable is what a node's sockets hang on. While it is cut, the kernel drops whatever arrives at them,
// and nobody gets an error, as with a broken switch.
type cable struct {
	net.Listener

	t       *testing.T
	mu      sync.Mutex
	cut     bool
	sockets []syscall.RawConn
}

func newCable(t *testing.T) *cable {
	t.Helper()
	free := rafttest.Listen(t)
	_ = free.Close()
	var plain net.ListenConfig
	plain.SetMultipathTCP(false) // such sockets take no filter
	ln, err := plain.Listen(t.Context(), "tcp", free.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c := &cable{Listener: ln, t: t}
	must(t, c.addConn(ln.(*net.TCPListener)))
	return c
}

// add also cuts a socket that the kernel had accepted before the cut, and the program only after it.
func (c *cable) add(socket syscall.RawConn) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sockets = append(c.sockets, socket); c.cut {
		return setDropping(socket, true)
	}
	return nil
}

func (c *cable) addConn(conn syscall.Conn) error {
	socket, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	return c.add(socket)
}

// Accept implements [net.Listener].
func (c *cable) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		err = c.addConn(conn.(*net.TCPConn))
	}
	return conn, err
}

func (c *cable) dial(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{Control: func(_, _ string, socket syscall.RawConn) error { return c.add(socket) }}
	return dialer.DialContext(ctx, "tcp", address)
}

func (c *cable) set(cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = cut
	for _, socket := range c.sockets {
		if err := setDropping(socket, cut); err != nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, unix.ENOENT) {
			c.t.Errorf("a socket cannot be cut off, or joined: %v", err)
		}
	}
}

// setDropping gives a socket a filter that accepts no byte of any packet, or takes it away.
func setDropping(socket syscall.RawConn, drop bool) (err error) {
	controlErr := socket.Control(func(fd uintptr) {
		if drop {
			nothing := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}
			err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &nothing})
		} else {
			err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		}
	})
	if controlErr != nil {
		return controlErr
	}
	return err
}

// A follower that was cut off has everything again within two seconds, however long TCP would wait
// until it sends again.
func TestFollowerCatchesUpSoonAfterACut(t *testing.T) {
	testenv.Timed(t)
	g := startReplicas(t, 2)
	leader, cable := g.all[0], newCable(t)
	follower := g.run(g.optionsAt("n3", cable, cable.dial))
	g.all = append(g.all, follower)
	if err := leader.AddVoter(t.Context(), "n3"); err != nil {
		t.Fatal(err)
	}
	g.awaitSame(leader.mustApply(t, "x") - 1)
	cable.set(true)
	first := leader.mustApply(t, "x")
	last := first
	for end := time.Now().Add(3900 * time.Millisecond); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		last = leader.mustApply(t, "x")
	}
	if index := follower.machine.Index(); index >= first {
		t.Fatalf("the follower was not cut off: it has index %d, and the cut came before %d", index, first)
	}
	cable.set(false)
	joined := time.Now()
	rafttest.Eventually(t, "the follower to catch up", func() bool { return follower.machine.Index() >= last })
	if took := time.Since(joined); took > 2*time.Second {
		t.Errorf("it took %v", took)
	}
}
