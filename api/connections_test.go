package api

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"headcount/internal/testenv"
)

// Clients send requests of every kind over the same connections, whole, in parts, and before they
// have the reply to the last. Each gets its replies in order.
func TestPolledConnectionsMixRequests(t *testing.T) {
	s := serve(t, newTown(), Options{})
	const clients, steps = 16, 150
	var working sync.WaitGroup
	for client := range clients {
		working.Go(func() {
			conn := s.dial(t)
			defer conn.Close()
			replies := bufio.NewReader(conn)
			random := rand.New(rand.NewPCG(uint64(client), 1))
			user := 0
			write := func() string {
				user++
				return requestText("POST", "/users", fmt.Sprintf(`{"ID":"%d-%d","segment":"s"}`, client, user), asJSON)
			}
			for step := range steps {
				if err := conn.SetDeadline(time.Now().Add(testTimeout)); err != nil {
					t.Error(err)
				}
				var parts []string // written one after the other
				requests := 1
				switch random.IntN(7) {
				case 0:
					parts = []string{requestText("GET", "/healthz", "")}
				case 1:
					parts = []string{requestText("GET", "/segments/count", "")}
				case 2: // two in one
					parts, requests = []string{write() + write()}, 2
				case 3: // three, without waiting
					parts, requests = []string{write(), requestText("GET", "/healthz", ""), write()}, 3
				case 4: // in two parts
					whole := write()
					cut := 1 + random.IntN(len(whole)-1)
					parts = []string{whole[:cut], whole[cut:]}
				default:
					parts = []string{write()}
				}
				for _, part := range parts {
					if _, err := io.WriteString(conn, part); err != nil {
						t.Errorf("client %d, step %d: %v", client, step, err)
						return
					}
				}
				for range requests {
					response, err := readResponse(replies)
					if err != nil || response != 200 && response != 201 {
						t.Errorf("client %d, step %d: %d, %v", client, step, response, err)
						return
					}
				}
			}
			// It has sent all, and reads on: that is the end.
			if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
				t.Error(err)
			}
			if _, err := replies.ReadByte(); err != io.EOF {
				t.Errorf("client %d: after its last reply: %v, want the end", client, err)
			}
			held := s.town.snapshot()
			for i := range user {
				if key := (membershipKey{fmt.Sprintf("%d-%d", client, i+1), "s"}); held[key] == 0 {
					t.Errorf("%v is not held", key)
				}
			}
		})
	}
	working.Wait()
}

// A connection that is closed for idleness just when a request comes may leave it without a
// reply; it answers none twice, and none that it has not done.
func TestPolledConnectionsEndWhenIdle(t *testing.T) {
	const idle = 5 * time.Millisecond
	s := serve(t, newTown(), Options{IdleTimeout: idle})
	var working sync.WaitGroup
	for client := range 8 {
		working.Go(func() {
			random := rand.New(rand.NewPCG(uint64(client), 2))
			var conn net.Conn
			var replies *bufio.Reader
			answered, ended := 0, 0
			for i := 0; answered < 100 && i < 10_000; i++ {
				if conn == nil {
					conn = s.dial(t)
					replies = bufio.NewReader(conn)
				}
				id := fmt.Sprintf("%d-%d", client, i)
				io.WriteString(conn, requestText("POST", "/users", fmt.Sprintf(`{"ID":%q,"segment":"s"}`, id), asJSON))
				status, err := readResponse(replies)
				if err != nil {
					conn.Close()
					conn = nil
					ended++
					continue
				}
				answered++
				if held := s.town.snapshot()[membershipKey{id, "s"}]; status != 201 || held == 0 {
					t.Errorf("%s: status %d, held until %d", id, status, held)
				}
				time.Sleep(idle/2 + time.Duration(random.Int64N(int64(idle))))
			}
			if conn != nil {
				conn.Close()
			}
			if answered < 100 || ended == 0 {
				t.Errorf("client %d: %d replies, and %d connections ended", client, answered, ended)
			}
		})
	}
	working.Wait()
}

// A parked connection ends with its client, and with the server.
func TestPolledConnectionsEnd(t *testing.T) {
	testenv.Timed(t)
	s := serve(t, newTown(), Options{})
	var conns []net.Conn
	for range 20 {
		conn := s.dial(t)
		defer conn.Close()
		io.WriteString(conn, requestText("POST", "/users", `{"ID":"u1","segment":"s"}`, asJSON))
		if status, err := readResponse(bufio.NewReader(conn)); err != nil || status > 201 {
			t.Fatal(status, err)
		}
		conns = append(conns, conn)
	}
	for _, conn := range conns[:10] {
		conn.Close()
	}
	for began := time.Now(); s.http.GetOpenConnectionsCount() > 10; time.Sleep(time.Millisecond) {
		if time.Since(began) > testTimeout {
			t.Fatalf("%d connections are open, want 10", s.http.GetOpenConnectionsCount())
		}
	}
	// Nobody waits for the others, as for connections that are new: some 5 s.
	ctx, cancel := context.WithTimeout(t.Context(), 3500*time.Millisecond)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

// The end of what a client sends may come with its last request, of which the poller is told once.
func TestPolledRequestsComeWithMore(t *testing.T) {
	plain := requestText("POST", "/users", `{"ID":"u1","segment":"s"}`, asJSON)
	const bufferBytes = 8 << 10 // of the poller
	const head = "POST /users HTTP/1.1\r\nHost: h\r\nContent-Length: 26\r\nX: "
	full := head + strings.Repeat("x", bufferBytes-len(head)-4-26) + "\r\n\r\n" + `{"ID":"u2","segment":"s"} `
	if len(full) != bufferBytes {
		t.Fatalf("%d bytes", len(full))
	}
	for name, c := range map[string]struct {
		last     string
		requests int
	}{
		"its end":                         {plain, 1},
		"another, behind a full buffer":   {full + plain, 2},
		"another that is no plain one":    {plain + requestText("GET", "/healthz", ""), 2},
		"another, of which a part":        {plain + plain[:10], 1},
		"nothing but the end of the last": {"", 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := serve(t, newTown(), Options{})
			for range 20 {
				conn := s.dial(t)
				defer conn.Close()
				replies := bufio.NewReader(conn)
				for range 2 { // the connection is parked with the first
					io.WriteString(conn, plain)
					if status, err := readResponse(replies); err != nil || status > 201 {
						t.Fatal(status, err)
					}
				}
				io.WriteString(conn, c.last)
				if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
					t.Fatal(err)
				}
				for range c.requests {
					if status, err := readResponse(replies); err != nil || status > 201 {
						t.Fatal(status, err)
					}
				}
				if rest, err := io.ReadAll(replies); err != nil || bytes.Contains(rest, []byte("HTTP/1.1 20")) {
					t.Fatalf("after the last reply: %q, %v", rest, err)
				}
			}
		})
	}
}
