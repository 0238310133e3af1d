package transport

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
)

// script is a transport whose dials end as a test says. Those that succeed lead to a peer that accepts them.
type script struct {
	dials chan error    // the outcome of the next dial
	peers chan net.Conn // the far end of each connection
	found chan error    // by AwaitExit
}

func startScript(t *testing.T, ctx context.Context) script {
	s := script{make(chan error), make(chan net.Conn, 1), make(chan error, 1)}
	ln, err := net.Listen("tcp", "127.0.0.1:0") // nothing is accepted
	must(t, err)
	port := New(Config{Listener: ln, Dial: func(context.Context, string) (net.Conn, error) {
		if err := <-s.dials; err != nil {
			return nil, err
		}
		near, far := net.Pipe()
		go func() {
			_, err := readHeader(far)
			if err = errors.Join(err, accept(far)); err != nil {
				t.Error(err)
			}
			s.peers <- far
		}()
		return near, nil
	}})
	t.Cleanup(func() { must(t, port.Close()) })
	go func() { s.found <- port.AwaitExit(ctx, To("b", "there")) }()
	return s
}

func TestOnlyARefusalAfterAConnectionIsAnExit(t *testing.T) {
	refused, reset := syscall.ECONNREFUSED, syscall.ECONNRESET
	for what, c := range map[string]struct {
		dials []error // nil: a connection that the peer closes
		want  error
	}{
		"a process that is killed":           {[]error{nil, refused}, nil},
		"one that closes its listener last":  {[]error{nil, reset, refused}, nil},
		"one that has closed it once before": {[]error{nil, nil, refused}, nil},
		"an address that never answered":     {[]error{refused}, refused},
		"a proxy that resets":                {[]error{nil, reset, reset, reset}, reset},
		"a host that is gone":                {[]error{nil, syscall.EHOSTUNREACH, syscall.EHOSTUNREACH, syscall.EHOSTUNREACH}, syscall.EHOSTUNREACH},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startScript(t, t.Context())
				for _, outcome := range c.dials {
					if s.dials <- outcome; outcome == nil {
						peer := <-s.peers
						synctest.Wait()
						must(t, peer.Close())
					}
				}
				if err := <-s.found; !errors.Is(err, c.want) {
					t.Errorf("%v, want %v", err, c.want)
				}
			})
		})
	}
}

func TestAnExitIsAwaitedUntilTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := startScript(t, ctx)
		s.dials <- nil
		synctest.Wait()
		cancel()
		if err := <-s.found; !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
}
