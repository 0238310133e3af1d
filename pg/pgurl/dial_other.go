//go:build !linux

package pgurl

import (
	"syscall"
	"time"
)

// setUserTimeout does nothing, like libpq on a system without that option.
func setUserTimeout(syscall.RawConn, time.Duration) error { return nil }
