//go:build unix && !linux

package fastpath

// hungUp cannot look behind unread bytes here.
func hungUp(uintptr) bool { return false }
