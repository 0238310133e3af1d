package fastpath

import "golang.org/x/sys/unix"

// hungUp reports whether the other end has closed the connection behind bytes that are unread, as a client of TLS does
// behind its last alert.
func hungUp(fd uintptr) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
	return err == nil && n > 0
}
