package api

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"

	"headcount/internal/access"
	"headcount/internal/secure"
)

// servedTLS is a server whose port takes TLS and plain text, and asks for the certificates of clients.
type servedTLS struct {
	*served
	authorities *x509.CertPool
	client      tls.Certificate
}

func serveTLS(t *testing.T, town *town) *servedTLS {
	t.Helper()
	dir := secure.Dir(t.TempDir())
	made := errors.Join(dir.MakeLocal("n1"), dir.MakeClient("app", time.Hour))
	identity, loaded := dir.LoadIdentity("n1")
	client, err := dir.Client("app").Load()
	if err := errors.Join(made, loaded, err); err != nil {
		t.Fatal(err)
	}
	ports := secure.NewPorts(nil, slog.New(slog.DiscardHandler))
	ports.Update(secure.Settings{Identity: identity, HTTP: identity.Certificate, AskClients: true})
	return &servedTLS{serveOn(t, ports.HTTP(listen(t)), town, Options{}), identity.Authorities, *client}
}

// tlsClient is a connection whose test decides how its records are cut into writes.
type tlsClient struct {
	net.Conn
	replies *bufio.Reader
	socket  *corked
}

// corked keeps what is written while it has a buffer.
type corked struct {
	net.Conn
	held *bytes.Buffer
}

func (c *corked) Write(p []byte) (int, error) {
	if c.held != nil {
		return c.held.Write(p)
	}
	return c.Conn.Write(p)
}

// connect speaks plain text if config is nil.
func (s *servedTLS) connect(t *testing.T, config *tls.Config) *tlsClient {
	t.Helper()
	c := &tlsClient{socket: &corked{Conn: s.dial(t)}}
	t.Cleanup(func() { _ = c.socket.Close() })
	if c.Conn = c.socket; config != nil {
		config.RootCAs, config.ServerName = s.authorities, "localhost"
		secured := tls.Client(c.socket, config)
		if err := secured.Handshake(); err != nil {
			t.Fatal(err)
		}
		c.Conn = secured
	}
	c.replies = bufio.NewReader(c.Conn)
	return c
}

// records returns the bytes of a record for each text.
func (c *tlsClient) records(t *testing.T, texts ...string) []byte {
	t.Helper()
	c.socket.held = new(bytes.Buffer)
	defer func() { c.socket.held = nil }()
	for _, text := range texts {
		if _, err := io.WriteString(c, text); err != nil {
			t.Fatal(err)
		}
	}
	return c.socket.held.Bytes()
}

func (c *tlsClient) send(t *testing.T, records []byte) {
	t.Helper()
	if _, err := c.socket.Write(records); err != nil {
		t.Fatal(err)
	}
}

func (c *tlsClient) ask(t *testing.T, request string) reply {
	t.Helper()
	c.send(t, c.records(t, request))
	got := readReply(t, c.replies, "GET")
	got.header.Del("Date")
	return got
}

func putText(id string, headers ...string) string {
	return requestText("POST", "/users", fmt.Sprintf(`{"ID":%q,"segment":"s"}`, id), headers...)
}

func TestTheFastPathAnswersOverTLS(t *testing.T) {
	for name, version := range map[string]uint16{"TLS 1.2": tls.VersionTLS12, "TLS 1.3": tls.VersionTLS13} {
		for _, segments := range []int{1, 3000} { // a small reply, and one of many records
			one, other := newTown(), newTown()
			for i := range segments {
				one.people(map[string]int{fmt.Sprint("segment ", i): 1})
				other.people(map[string]int{fmt.Sprint("segment ", i): 1})
			}
			for _, request := range []string{putText("u1"), requestText("GET", "/segments/count", "")} {
				s := serveTLS(t, one)
				s.SetPolicy(Policy{RequireTLS: true})
				got := s.connect(t, &tls.Config{MaxVersion: version}).ask(t, request)
				want := routed(t, other).raw(t, "GET", request)
				if want.header.Del("Date"); !reflect.DeepEqual(got, want) || s.routed.Load() > 0 {
					t.Errorf("%s, %d routed: the reply is %.200v\nwant %.200v", name, s.routed.Load(), got, want)
				}
			}
		}
	}
}

// A policy holds from the next request on, also for a connection that the fast path has been answering.
func TestTheFastPathJudgesEveryRequestByThePolicy(t *testing.T) {
	s := serveTLS(t, newTown())
	token, secret := access.NewToken("app", access.All, "")
	shown := []tls.Certificate{s.client}
	for what, c := range map[string]struct {
		policy Policy
		config *tls.Config
		secret string
		status int // 0: it is admitted
	}{
		"plain text, accepted":          {Policy{}, nil, secret, 0},
		"plain text, refused":           {Policy{RequireTLS: true}, nil, secret, 400},
		"TLS":                           {Policy{RequireTLS: true}, &tls.Config{}, secret, 0},
		"a token":                       {Policy{RequireTLS: true, Tokens: access.NewTokens(token)}, &tls.Config{}, secret, 0},
		"a wrong token":                 {Policy{RequireTLS: true, Tokens: access.NewTokens(token)}, &tls.Config{}, "hc_WRONG", 401},
		"a certificate":                 {Policy{RequireTLS: true, ClientCAs: s.authorities}, &tls.Config{Certificates: shown}, secret, 0},
		"no certificate":                {Policy{RequireTLS: true, ClientCAs: s.authorities}, &tls.Config{}, secret, 403},
		"a certificate of another CA":   {Policy{RequireTLS: true, ClientCAs: x509.NewCertPool()}, &tls.Config{Certificates: shown}, secret, 503},
		"a certificate and a bad token": {Policy{RequireTLS: true, ClientCAs: s.authorities, Tokens: access.NewTokens()}, &tls.Config{Certificates: shown}, secret, 401},
		"authorities without TLS":       {Policy{ClientCAs: s.authorities}, nil, secret, 403},
	} {
		bearer := "Authorization: Bearer " + c.secret
		for _, request := range []string{putText(what, bearer), requestText("GET", "/segments/count", "", bearer)} {
			s.SetPolicy(Policy{})
			client := s.connect(t, c.config)
			for range 3 {
				client.ask(t, putText("earlier", bearer))
			}
			s.SetPolicy(c.policy)
			if got := client.ask(t, request); c.status == 0 && got.status > 201 || c.status != 0 && got.status != c.status {
				t.Errorf("%s: %v", what, got)
			}
		}
		if held := s.town.snapshot()[membershipKey{what, "s"}] != 0; held != (c.status == 0) {
			t.Errorf("%s: the write is held: %t", what, held)
		}
	}
}

// Requests are cut into records, and records into writes, anywhere. Each request gets its reply, in order.
func TestRequestsOverTLSAreCutAnywhere(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random, s, users := rand.New(rand.NewPCG(seed, 0)), serveTLS(t, newTown()), 0
	for range 20 {
		client := s.connect(t, &tls.Config{})
		for range 30 {
			var texts []string
			var statuses []int
			for range 1 + random.IntN(2)*random.IntN(4) {
				request, status := requestText("GET", "/healthz", ""), 200
				if random.IntN(5) > 0 {
					users++
					request, status = putText(fmt.Sprint("u", users), "X-Pad: "+strings.Repeat("x", random.IntN(2)*random.IntN(7000))), 201
				}
				cut := random.IntN(2) * random.IntN(len(request))
				texts, statuses = append(texts, request[:cut], request[cut:]), append(statuses, status)
			}
			records := client.records(t, texts...)
			if cut := random.IntN(2) * random.IntN(len(records)); cut > 0 {
				client.send(t, records[:cut])
				time.Sleep(time.Millisecond) // so that it is read by itself
				records = records[cut:]
			}
			client.send(t, records)
			for _, want := range statuses {
				if got, err := readResponse(client.replies); got != want || err != nil {
					t.Fatalf("status %d, want %d: %v", got, want, err)
				}
			}
		}
	}
	if held := len(s.town.snapshot()); held != users {
		t.Errorf("%d users are held, want %d", held, users)
	}
}

func TestAParkedConnectionEndsWithItsTLS(t *testing.T) {
	for what, c := range map[string]struct {
		end  func(*tlsClient)
		last bool // the write before the end is answered
	}{
		"the client closes TLS": {last: true, end: func(c *tlsClient) {
			c.send(t, c.records(t, putText("last")))
			if err := c.Conn.(*tls.Conn).CloseWrite(); err != nil {
				t.Error(err)
			}
		}},
		"a record is damaged": {end: func(c *tlsClient) {
			record := c.records(t, putText("last"))
			record[len(record)-1] ^= 1
			c.send(t, record)
		}},
		"plain text follows": {end: func(c *tlsClient) { c.send(t, []byte(putText("last"))) }},
	} {
		s := serveTLS(t, newTown())
		client := s.connect(t, &tls.Config{})
		client.ask(t, putText("first"))
		c.end(client)
		status, _ := readResponse(client.replies)
		if held := s.town.snapshot()[membershipKey{"last", "s"}] != 0; held != c.last || (status == 201) != c.last {
			t.Errorf("%s: status %d, and the write is held: %t", what, status, held)
		}
		waitFor(t, "the connection has ended", func() bool { return s.http.GetOpenConnectionsCount() == 0 })
	}
}
