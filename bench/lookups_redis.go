package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"
)

// startRedis starts a server with a sorted set of segments for each user, scored by expiry. Unlike a cluster, it has one
// copy of the data and cannot count a segment.
func (o *storeOptions) startRedis(ctx context.Context, name string, number int) (*store, error) {
	dir, err := os.MkdirTemp(o.nodes.Dir, name+"-") // goes with its parent
	if err != nil {
		return nil, err
	}
	port := strconv.Itoa(o.nodes.Port + number)
	open := func(do func(*redisUsers, []membership) (wrong, err error)) opener {
		return func(ctx context.Context, _ int, w workload) (sender, error) {
			s, err := openRedis(ctx, net.JoinHostPort("127.0.0.1", port))
			if err != nil {
				return nil, err
			}
			return &redisUsers{redisSender: s.(*redisSender), load: w, do: do}, nil
		}
	}
	s, err := startPrograms(ctx, open((*redisUsers).write), redisCommand(port, dir, "--appendonly", "yes", "--appendfsync", "always"))
	if err != nil {
		return nil, err
	}
	return &store{service: s, lookUp: open((*redisUsers).lookUp), erase: open((*redisUsers).erase)}, nil
}

// redisUsers sends inline commands, which need no quoting for the names of a population.
type redisUsers struct {
	*redisSender
	load  workload
	do    func(*redisUsers, []membership) (wrong, err error)
	reply []byte
}

func (s *redisUsers) send(batch []membership, due time.Time, t *tally) (pause time.Duration) {
	s.request, s.reply = s.request[:0], s.reply[:0]
	wrong, err := s.do(s, batch)
	if err != nil {
		t.failed(err)
		return errorPause
	}
	if t.wrong(wrong) {
		return errorPause
	}
	t.answered(time.Since(due), len(batch))
	return 0
}

func (s *redisUsers) write(batch []membership) (wrong, err error) {
	for _, m := range batch {
		s.request = s.load.appendID(append(s.request, "ZADD "...), m)
		s.request = strconv.AppendInt(append(s.request, " GT "...), m.expiry, 10)
		s.request = append(s.load.appendTitle(append(s.request, ' '), m), "\r\n"...)
	}
	return nil, s.exchange(len(batch))
}

func (s *redisUsers) lookUp(batch []membership) (wrong, err error) {
	s.request = s.load.appendID(append(s.request, "ZRANGE "...), batch[0])
	s.request = fmt.Appendf(s.request, " (%d +inf BYSCORE WITHSCORES\r\n", time.Now().Unix())
	if err := s.exchange(1); err != nil {
		return nil, err
	}
	return checkSegments(s.load.people, int(batch[0].user), s.reply, "\ns"), nil
}

func (s *redisUsers) erase(batch []membership) (wrong, err error) {
	s.request = append(s.load.appendID(append(s.request, "DEL "...), batch[0]), "\r\n"...)
	if err := s.exchange(1); err != nil || string(s.reply) == ":1\r\n" {
		return nil, err
	}
	return fmt.Errorf("an erasure got %q", s.reply), nil
}

// exchange sends the request, and reads so many replies: numbers, or arrays of strings without line breaks.
func (s *redisUsers) exchange(replies int) (refused error) {
	if _, err := s.conn.Write(s.request); err != nil {
		return err
	}
	for lines := replies; lines > 0; lines-- {
		line, err := s.in.ReadSlice('\n')
		if err != nil {
			return err
		}
		s.reply = append(s.reply, line...)
		switch rest := bytes.TrimSpace(line[1:]); line[0] {
		case '-':
			refused = errors.New(string(rest))
		case '*':
			length, _ := strconv.Atoi(string(rest)) // digits
			lines += 2 * length
		}
	}
	return refused
}
