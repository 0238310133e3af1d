package testenv

import (
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"
)

// On Linux, package os probes for pidfd with one fork that ignores ForkLock. Have it do so before any socket is open.
func init() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Release()
	}
}

// PortsFree reports whether nothing listens, TCP or UDP, on n consecutive loopback ports. If so, on Linux the
// caller can listen on them at once.
func PortsFree(first, n int) bool {
	// A process that another test forks now would keep these sockets open until its exec.
	// On macOS package net takes this lock too, and taking it twice can deadlock.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	for port := first; port < first+n; port++ {
		address := fmt.Sprintf("127.0.0.1:%d", port)
		tcp, err := net.Listen("tcp", address)
		if err != nil {
			return false
		}
		_ = tcp.Close()
		udp, err := net.ListenPacket("udp", address)
		if err != nil {
			return false
		}
		_ = udp.Close()
	}
	return true
}
