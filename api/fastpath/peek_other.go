//go:build !unix

package fastpath

import "syscall"

// disconnected always reports false on this system, so only its timeout ends the work for a client that has left.
func disconnected(syscall.Conn) bool { return false }
