package webhook

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"headcount/internal/config"
)

// newSender returns one that does not run, for a receiver that speaks HTTP/2.
func newSender(t *testing.T, change func(*http.Transport, *httptest.Server)) *sender {
	receiver := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		if q.ProtoMajor != 2 {
			t.Errorf("a request with %s", q.Proto)
		}
	}))
	receiver.EnableHTTP2 = true
	receiver.StartTLS()
	t.Cleanup(receiver.Close)
	set := New(nil, nil, slog.New(slog.DiscardHandler))
	change(set.transport, receiver)
	s := &sender{Set: set, hook: config.Webhook{URL: receiver.URL, Timeout: time.Minute}, connections: set.transport.Clone()}
	t.Cleanup(func() { s.connections.CloseIdleConnections() })
	return s
}

// losing is a connection whose writes get lost from some moment on.
type losing struct {
	net.Conn
	dead atomic.Bool
}

func (l *losing) Write(p []byte) (int, error) {
	if l.dead.Load() {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

func TestADeadConnectionIsReplaced(t *testing.T) {
	var latest atomic.Pointer[losing]
	s := newSender(t, func(transport *http.Transport, receiver *httptest.Server) {
		transport.TLSClientConfig = receiver.Client().Transport.(*http.Transport).TLSClientConfig
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			latest.Store(&losing{Conn: conn})
			return latest.Load(), err
		}
	})
	if err := s.post(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	dead := latest.Load()
	defer dead.Close()
	dead.dead.Store(true)
	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := s.post(brief, nil); err == nil {
		t.Fatal("the connection still works")
	}
	if err := s.post(t.Context(), nil); err != nil {
		t.Errorf("the next attempt: %v", err)
	}
}

func TestFailuresBeforeTheReceiverAreExplained(t *testing.T) {
	proxy := httptest.NewServer(status(http.StatusProxyAuthRequired))
	defer proxy.Close()
	host := proxy.Listener.Addr().String()
	for words, through := range map[string]*url.URL{
		host + " answers 407": {Scheme: "http", Host: host, User: url.UserPassword("u", "geheim")},
		"restart it":          nil,
	} {
		s := newSender(t, func(transport *http.Transport, _ *httptest.Server) { transport.Proxy = http.ProxyURL(through) })
		if got := fmt.Sprint(s.post(t.Context(), nil)); !strings.Contains(got, words) || strings.Contains(got, "geheim") {
			t.Errorf("%s, want %q and no password", got, words)
		}
	}
}
