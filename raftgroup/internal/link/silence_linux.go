package link

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// setSilenceMax has the kernel end a connection whose peer acknowledges nothing for d. 0 restores the
// kernel's default.
func setSilenceMax(conn net.Conn, d time.Duration) {
	if socket, ok := socketOf(conn).(syscall.Conn); ok {
		if raw, err := socket.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { // without it, a cut is noticed later
				_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
			})
		}
	}
}
