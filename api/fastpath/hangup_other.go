//go:build unix && !linux

package fastpath

// hungUp always reports false: this system cannot detect a close behind unread bytes.
func hungUp(uintptr) bool { return false }
