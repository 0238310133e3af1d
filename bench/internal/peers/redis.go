package peers

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"headcount/bench/internal/drive"
)

// redisPeer is one process, with a sorted set for each segment.
func redisPeer(name, durability string, flags ...string) Peer {
	return Peer{
		Name: name, Durability: durability, Copies: 1, Missing: RedisMissing,
		Start: func(ctx context.Context, o Setup) (*drive.Service, error) {
			return Redis{o.Nodes.Port, o.Dir}.Start(ctx, AddToSegment, flags...)
		},
	}
}

// RedisMissing says what has to be installed for Redis, or "".
func RedisMissing() string { return programMissing("redis-server", "redis-server") }

// Redis is where a server listens on this machine, and keeps its files.
type Redis struct {
	Port int
	Dir  string
}

// RedisOp is the command that is sent for each membership.
type RedisOp uint8

// Writes are ZADD GT, since a membership's expiry only moves ahead. The replies to the other commands are checked.
const (
	AddToSegment RedisOp = iota // a sorted set of users for each segment
	AddToUser                   // a sorted set of segments for each user
	ListUser                    // of a skewed population
	DeleteUser                  // who must be there
)

// Start starts the server, whose senders write with op.
func (r Redis) Start(ctx context.Context, op RedisOp, flags ...string) (*drive.Service, error) {
	command := []string{"redis-server", "--bind", "127.0.0.1", "--port", strconv.Itoa(r.Port), "--dir", r.Dir, "--save", "", "--loglevel", "warning"}
	return drive.StartPrograms(ctx, r.Opener(op, nil), append(command, flags...))
}

// Opener opens senders of op. If then is not nil, a request is done when that has succeeded too.
func (r Redis) Opener(op RedisOp, then func(context.Context, drive.Workload, []drive.Membership) error) drive.Opener {
	return func(ctx context.Context, _ int, w drive.Workload) (drive.Sender, error) {
		s, err := r.dial(ctx)
		if err != nil {
			return nil, err
		}
		s.op, s.load, s.then = op, w, then
		return s, nil
	}
}

// Ask sends a command for each key, or one without a key, and returns the replies without their marks.
func (r Redis) Ask(ctx context.Context, command string, keys ...string) (replies []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, drive.StartTimeout)
	defer cancel()
	s, err := r.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if len(keys) == 0 {
		s.add(command)
	}
	for _, key := range keys {
		s.add(command, []byte(key))
	}
	err = s.exchange(max(1, len(keys)))
	for line := range strings.Lines(string(s.reply)) {
		replies = append(replies, strings.TrimSpace(line[1:]))
	}
	return replies, cmp.Or(err, cmp.Or(s.refusals...))
}

// Do sends commands at once, and returns their replies as Redis has written them.
func (r Redis) Do(ctx context.Context, commands ...[]string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, drive.StartTimeout)
	defer cancel()
	s, err := r.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	err = s.do(commands...)
	return s.reply, err
}

// OpenCommands opens senders of the command that next gives for a membership.
func (r Redis) OpenCommands(next func(drive.Membership) []string) drive.Opener {
	return func(ctx context.Context, _ int, _ drive.Workload) (drive.Sender, error) {
		s, err := r.dial(ctx)
		return commandSender{s, next}, err
	}
}

type commandSender struct {
	*redisSender
	next func(drive.Membership) []string
}

func (s commandSender) Send(batch []drive.Membership, due time.Time, t *drive.Tally) (pause time.Duration) {
	return t.Count(s.do(s.next(batch[0])), due, 1)
}

func (s *redisSender) do(commands ...[]string) error {
	for _, words := range commands {
		var arguments [][]byte
		for _, word := range words[1:] {
			arguments = append(arguments, []byte(word))
		}
		s.add(words[0], arguments...)
	}
	err := s.exchange(len(commands))
	return cmp.Or(err, cmp.Or(s.refusals...))
}

func (r Redis) dial(ctx context.Context) (*redisSender, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(r.Port)))
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	return &redisSender{ctx: ctx, conn: conn, in: bufio.NewReader(conn)}, conn.SetDeadline(deadline)
}

// redisSender speaks as much of Redis's protocol (RESP2) as a pipeline of these commands needs.
type redisSender struct {
	ctx  context.Context
	conn net.Conn
	in   *bufio.Reader
	op   RedisOp
	load drive.Workload
	then func(context.Context, drive.Workload, []drive.Membership) error

	request, reply []byte
	refusals       []error // in the reply
}

func (s *redisSender) Send(batch []drive.Membership, due time.Time, t *drive.Tally) (pause time.Duration) {
	var room [3][32]byte
	for _, m := range batch {
		id, title, expiry := s.load.AppendID(room[0][:0], m), s.load.AppendTitle(room[1][:0], m), strconv.AppendInt(room[2][:0], m.Expiry, 10)
		switch s.op {
		case AddToSegment:
			s.add("ZADD", title, []byte("GT"), expiry, id)
		case AddToUser:
			s.add("ZADD", id, []byte("GT"), expiry, title)
		case ListUser:
			s.add("ZRANGE", id, fmt.Append(nil, "(", time.Now().Unix()), []byte("+inf"), []byte("BYSCORE"), []byte("WITHSCORES"))
		case DeleteUser:
			s.add("DEL", id)
		}
	}
	err := s.exchange(len(batch))
	switch {
	case err != nil:
	case len(s.refusals) > 0:
		t.Add("refused", uint64(len(s.refusals)), true, s.refusals[0].Error())
		t.Answered(time.Since(due), len(batch)-len(s.refusals))
		return drive.ErrorPause
	case t.Wrong(s.check(batch[0])):
		return drive.ErrorPause
	case s.then != nil:
		err = s.then(s.ctx, s.load, batch)
	}
	return t.Count(err, due, len(batch))
}

// check returns what is wrong with the reply to a command for one user.
func (s *redisSender) check(m drive.Membership) error {
	switch {
	case s.op == ListUser:
		return drive.CheckSegments(s.load.People, int(m.User), s.reply, "\ns")
	case s.op == DeleteUser && string(s.reply) != ":1\r\n":
		return fmt.Errorf("an erasure got %q", s.reply)
	}
	return nil
}

// add appends a command to the request.
func (s *redisSender) add(command string, arguments ...[]byte) {
	head := func(mark byte, n int) []byte {
		return append(strconv.AppendInt(append(s.request, mark), int64(n), 10), "\r\n"...)
	}
	s.request = head('*', 1+len(arguments))
	s.request = append(append(head('$', len(command)), command...), "\r\n"...)
	for _, word := range arguments {
		s.request = append(append(head('$', len(word)), word...), "\r\n"...)
	}
}

// exchange sends the request, and reads so many replies: lines, or arrays of strings without line breaks.
func (s *redisSender) exchange(replies int) error {
	_, err := s.conn.Write(s.request)
	if s.request, s.reply, s.refusals = s.request[:0], s.reply[:0], nil; err != nil {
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
			s.refusals = append(s.refusals, errors.New(string(rest)))
		case '*':
			length, _ := strconv.Atoi(string(rest)) // digits
			lines += 2 * length
		}
	}
	return nil
}

func (s *redisSender) Close() { s.conn.Close() }
