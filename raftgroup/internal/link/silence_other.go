//go:build !linux

package link

import (
	"net"
	"time"
)

// setSilenceMax needs Linux. Elsewhere keep-alive probes notice a cut, but not while data is on its way.
func setSilenceMax(net.Conn, time.Duration) {}
