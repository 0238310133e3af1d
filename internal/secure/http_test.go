package secure_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"headcount/internal/secure"
)

// visit connects to a node's HTTP port, in plain text if config is nil, and returns the node's end.
func visit(t *testing.T, n *node, config *tls.Config) (accepted net.Conn, err error) {
	t.Helper()
	socket, accepted := sockets(t, n.HTTP)
	if config != nil {
		config.RootCAs, config.ServerName = n.identity.Authorities, "localhost"
		socket = tls.Client(socket, config)
	}
	return accepted, errors.Join(exchange(func() (net.Conn, error) { return socket, nil }, accepted))
}

func TestTheHTTPPortSpeaksWhatTheClientDoes(t *testing.T) {
	n := newNode(t, newDir(t, "a"), "a", off)
	accepted, err := visit(t, n, nil)
	if _, bare := accepted.(*net.TCPConn); !bare || err != nil {
		t.Errorf("without TLS the connection is a %T, %v, want the socket itself", accepted, err)
	}
	n.Update(secure.Settings{HTTP: n.identity.Certificate})
	for what, c := range map[string]struct {
		config  *tls.Config
		refusal string
	}{
		"plain text": {nil, ""},
		"TLS 1.3":    {&tls.Config{MinVersion: tls.VersionTLS13}, ""},
		"TLS 1.2":    {&tls.Config{MaxVersion: tls.VersionTLS12}, ""},
		"TLS 1.1":    {&tls.Config{MinVersion: tls.VersionTLS11, MaxVersion: tls.VersionTLS11}, "unsupported versions"},
	} {
		accepted, err := visit(t, n, c.config)
		if wantError(t, what, err, c.refusal); (tlsOf(accepted) != nil) != (c.config != nil) {
			t.Errorf("%s is taken for TLS: %t", what, c.config == nil)
		}
	}
}

// A client without a certificate gets through: the API refuses it, and says why.
func TestClientCertificates(t *testing.T) {
	dir, foreign := newDir(t, "a"), newDir(t)
	must(t, errors.Join(dir.MakeClient("app", time.Hour), foreign.MakeClient("app", time.Hour)))
	ours, ourErr := dir.Client("app").Load()
	theirs, theirErr := foreign.Client("app").Load()
	must(t, errors.Join(ourErr, theirErr))
	n := newNode(t, dir, "a", off)
	for what, c := range map[string]struct {
		ask, verified bool
		shown         *tls.Certificate
		refusal       string
	}{
		"ours":                 {ask: true, shown: ours, verified: true},
		"none":                 {ask: true, shown: &tls.Certificate{}},
		"of another authority": {ask: true, shown: theirs, refusal: "unknown authority"},
		"not asked for":        {shown: theirs},
	} {
		n.Update(secure.Settings{Identity: n.identity, HTTP: n.identity.Certificate, AskClients: c.ask})
		accepted, err := visit(t, n, &tls.Config{
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.shown, nil },
		})
		wantError(t, what, err, c.refusal)
		if verified := len(tlsOf(accepted).ConnectionState().VerifiedChains) > 0; verified != c.verified {
			t.Errorf("%s: verified %t", what, verified)
		}
	}
}

func TestCloseWriteLeavesTheOtherDirection(t *testing.T) {
	n := newNode(t, newDir(t, "a"), "a", off)
	n.Update(secure.Settings{HTTP: n.identity.Certificate})
	client, accepted := sockets(t, n.HTTP)
	must(t, accepted.(interface{ CloseWrite() error }).CloseWrite())
	if _, err := client.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the client reads %v, want the end", err)
	}
	_, err := io.WriteString(client, "more")
	must(t, errors.Join(err, client.Close()))
	if got, err := io.ReadAll(accepted); string(got) != "more" || err != nil {
		t.Errorf("the node reads %q, %v", got, err)
	}
}
