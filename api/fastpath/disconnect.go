package fastpath

import (
	"context"
	"crypto/tls"
	"net"
	"reflect"
	"sync"
	"syscall"
	"time"
)

// disconnectInterval is how often a connection is checked, and thus about how long work goes on after its client has left.
const disconnectInterval = 50 * time.Millisecond

// UntilDisconnect returns a context that ends soon after the client has closed the connection, or its sending half. fasthttp does
// not tell: it reads a connection between requests only. Except on Linux, the close goes unnoticed if unread bytes precede it,
// such as the last alert of TLS. stop must be called before the request's handler returns.
func UntilDisconnect(c net.Conn) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	socket, ok := socketOf(c)
	if !ok {
		return ctx, cancel // nothing to look at, as in a test without a connection
	}
	var mu sync.Mutex // so that no look outlasts stop
	var timer *time.Timer
	look := func() {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() != nil || disconnected(socket) {
			cancel()
			return
		}
		timer.Reset(disconnectInterval)
	}
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(disconnectInterval, look)
	return ctx, func() {
		mu.Lock()
		defer mu.Unlock()
		cancel()
		timer.Stop()
	}
}

// HasLeft reports whether the client has closed the connection, or its sending half.
func HasLeft(c net.Conn) bool {
	socket, ok := socketOf(c)
	return ok && disconnected(socket)
}

// SentAfter returns a time after which the client has sent the request that fasthttp has: when the connection had its
// last reply, or was accepted. ok is false for a connection that is not of a [Server].
func SentAfter(c net.Conn) (_ time.Time, ok bool) {
	found, ok := connOf(c)
	if !ok {
		return time.Time{}, false
	}
	return found.replied, true
}

// socketOf returns the socket of a connection, below what it is wrapped in.
func socketOf(c net.Conn) (syscall.Conn, bool) {
	for c != nil {
		if socket, ok := c.(syscall.Conn); ok {
			return socket, true
		}
		c = embedded(c)
	}
	return nil, false
}

// TLS returns the TLS of a connection that fasthttp or a [Request] has, nil if there is none. The listener's
// connections tell it by a method of this name.
func TLS(c net.Conn) (*tls.Conn, *tls.Config) {
	if c, ok := connOf(c); ok {
		if secured, ok := c.Conn.(interface {
			TLS() (*tls.Conn, *tls.Config)
		}); ok {
			return secured.TLS()
		}
	}
	return nil, nil
}

// connOf returns the [conn] that fasthttp has. fasthttp hides it: a connection that is counted by
// its IP address is the embedded Conn of a type that is not exported.
func connOf(c net.Conn) (*conn, bool) {
	if found, ok := c.(*conn); ok {
		return found, true
	}
	found, ok := embedded(c).(*conn)
	return found, ok
}

// embedded returns the Conn that a connection embeds, or nil if it embeds none.
func embedded(c net.Conn) net.Conn {
	outer := reflect.Indirect(reflect.ValueOf(c))
	if outer.Kind() != reflect.Struct {
		return nil
	}
	inner := outer.FieldByName("Conn")
	if !inner.IsValid() || !inner.CanInterface() {
		return nil
	}
	found, _ := inner.Interface().(net.Conn)
	return found
}
