package pgurl

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func TestOptionsReachTheSocket(t *testing.T) {
	isolate(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	for _, c := range []struct {
		address             string
		level, option, want int
	}{
		{"", unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		{"keepalives=0 keepalives_idle=31", unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0},
		{"", unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 15},
		{"keepalives_idle=31", unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 31},
		{"keepalives_interval=7", unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 7},
		{"keepalives_count=4", unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 4},
		{"tcp_user_timeout=12345", unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 12345},
		{"tcp_user_timeout=1min default_query_exec_mode=exec", unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 60_000},
	} {
		conn, err := mustParse(t, c.address).DialFunc(t.Context(), "tcp", listener.Addr().String())
		must(t, err)
		socket, err := conn.(*net.TCPConn).SyscallConn()
		must(t, err)
		must(t, socket.Control(func(fd uintptr) {
			if got, err := unix.GetsockoptInt(int(fd), c.level, c.option); err != nil || got != c.want {
				t.Errorf("%q: option %d is %d, %v: want %d", c.address, c.option, got, err, c.want)
			}
		}))
		must(t, conn.Close())
	}
}
