package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"
)

// redisPeer is one process, with a sorted set for each segment: ZADD GT, since a membership's
// expiry only moves ahead.
func redisPeer(name, durability string, flags ...string) peer {
	return peer{
		name: name, durability: durability, copies: 1,
		missing: programMissing("redis-server", "redis-server"),
		start: func(ctx context.Context, c *compareCommand, dir string) (*service, error) {
			open := func(ctx context.Context, _ int, _ workload) (sender, error) {
				return openRedis(ctx, net.JoinHostPort("127.0.0.1", c.port(0)))
			}
			return startPrograms(ctx, open, redisCommand(c.port(0), dir, flags...))
		},
	}
}

// redisCommand is the command line of a server.
func redisCommand(port, dir string, flags ...string) []string {
	return append([]string{"redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", dir, "--save", "", "--loglevel", "warning"}, flags...)
}

// redisSender speaks as much of Redis's protocol (RESP2) as a pipeline of ZADDs needs.
type redisSender struct {
	conn    net.Conn
	in      *bufio.Reader
	request []byte
}

func openRedis(ctx context.Context, address string) (sender, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	return &redisSender{conn: conn, in: bufio.NewReader(conn)}, conn.SetDeadline(deadline)
}

func (s *redisSender) send(batch []membership, due time.Time, t *tally) (pause time.Duration) {
	s.request = s.request[:0]
	for _, m := range batch {
		// ZADD segment GT expiry user; an expiry has ten digits.
		segment, user := strconv.Itoa(int(m.segment)), strconv.Itoa(int(m.user))
		s.request = fmt.Appendf(s.request, "*5\r\n$4\r\nZADD\r\n$%d\r\ns%s\r\n$2\r\nGT\r\n$10\r\n%010d\r\n$%d\r\nu%s\r\n",
			len(segment)+1, segment, m.expiry, len(user)+1, user)
	}
	if _, err := s.conn.Write(s.request); err != nil {
		t.failed(err)
		return errorPause
	}
	refused := 0
	for range batch {
		line, err := s.in.ReadSlice('\n')
		if err != nil {
			t.failed(err)
			return errorPause
		}
		if line[0] != ':' {
			refused++
			t.add("refused", 1, true, string(bytes.TrimSpace(line)))
		}
	}
	t.answered(time.Since(due), len(batch)-refused)
	return 0
}

func (s *redisSender) close() { s.conn.Close() }
