package transport

import (
	"net"
	"syscall"
	"time"
)

// socketOf returns what is below all layers of TLS. A tunnel has two.
func socketOf(conn net.Conn) net.Conn {
	for {
		secured, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = secured.NetConn()
	}
}

// abort closes a connection and discards what the kernel has not sent yet: a peer that is reachable
// again later would carry out what was given up long ago.
func abort(conn net.Conn) {
	if tcp, ok := socketOf(conn).(interface{ SetLinger(sec int) error }); ok {
		_ = tcp.SetLinger(0)
	}
	_ = conn.Close()
}

// isAborted reports whether the peer has aborted a connection. Read says so only after it has
// returned all that arrived before.
func isAborted(conn net.Conn) (aborted bool) {
	if socket, ok := socketOf(conn).(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) {
				_, err := syscall.Getpeername(int(fd))
				aborted = err != nil
			})
		}
	}
	return aborted
}

// keepAlive has the kernel end an idle connection ten seconds after the peer's host was last heard.
func keepAlive(conn net.Conn) {
	if tcp, ok := socketOf(conn).(*net.TCPConn); ok {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 5}) // idleMax remains
	}
}
