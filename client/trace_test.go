package client_test

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"headcount/client"
)

// refuseStreams speaks just enough HTTP/2 to refuse every stream, as HAProxy does after it has lost a node's reply.
func refuseStreams(conn io.ReadWriter, streams *atomic.Int32) {
	const headers, reset, settings, refusedStream = 1, 3, 4, 7
	io.CopyN(io.Discard, conn, int64(len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")))
	conn.Write([]byte{0, 0, 0, settings, 0, 0, 0, 0, 0})
	for {
		var frame [9]byte // length, type, flags and stream
		if _, err := io.ReadFull(conn, frame[:]); err != nil {
			return
		}
		io.CopyN(io.Discard, conn, int64(frame[1])<<8|int64(frame[2]))
		if frame[3] == headers {
			streams.Add(1)
			conn.Write([]byte{0, 0, 4, reset, 0, frame[5], frame[6], frame[7], frame[8], 0, 0, 0, refusedStream})
		}
	}
}

func TestATransportOfHTTP2RepeatsNoWrite(t *testing.T) {
	var streams atomic.Int32
	server := httptest.NewUnstartedServer(nil)
	server.EnableHTTP2 = true
	server.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
		"h2": func(_ *http.Server, conn *tls.Conn, _ http.Handler) { refuseStreams(conn, &streams) },
	}
	server.StartTLS()
	defer server.Close()
	defer server.CloseClientConnections()

	c := newClient(t, client.Options{Transport: server.Client().Transport.(*http.Transport)}, server.URL)
	const rounds = 100
	for range rounds {
		_, err := c.Delete(t.Context(), "u1", "sports") // without a body
		requireOutcome(t, err, client.ErrUnknown)
		_, _, err = c.EraseAll(t.Context(), []string{"u1"}, 0)
		requireOutcome(t, err, client.ErrUnknown)
	}
	if streams.Load() != 2*rounds {
		t.Errorf("%d writes were sent %d times", 2*rounds, streams.Load())
	}
}
