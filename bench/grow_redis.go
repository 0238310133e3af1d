package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// redisMemberships is about the most that Redis gets. They take it 600 MB, and a minute or more to fill.
const redisMemberships = 5_000_000

// measureRedis fills a server with a sorted set of users for each segment, has it save them, and measures its restart.
func (c *growCommand) measureRedis(ctx context.Context, held holding, found *jobsReport) error {
	held.people = populations[c.population].generate(c.scale * min(1, redisMemberships/float64(held.people.Memberships)))
	dir, err := os.MkdirTemp(c.nodes.Dir, "redis-") // goes with its parent
	if err != nil {
		return err
	}
	port := strconv.Itoa(c.nodes.Port)
	open := func(ctx context.Context, _ int, w workload) (sender, error) {
		s, err := openRedis(ctx, net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			return nil, err
		}
		return &redisUsers{redisSender: s.(*redisSender), load: w, do: (*redisUsers).writeBySegment}, nil
	}
	ask := func(commands ...string) (replies string, err error) {
		ctx, cancel := context.WithTimeout(ctx, startTimeout)
		defer cancel()
		opened, err := open(ctx, 0, workload{})
		if err != nil {
			return "", err
		}
		defer opened.close()
		s := opened.(*redisUsers)
		s.request = []byte(strings.Join(commands, "\r\n") + "\r\n")
		err = s.exchange(len(commands))
		return string(s.reply), err
	}

	server, err := startPrograms(ctx, open, redisCommand(port, dir))
	if err != nil {
		return err
	}
	err = (&store{service: server, name: "redis", holding: held}).fill(ctx, "", found)
	if began := time.Now(); err == nil {
		_, err = ask("SAVE")
		found.state("Redis, SAVE, s", time.Since(began).Seconds())
	}
	info, missing := os.Stat(filepath.Join(dir, "dump.rdb"))
	if err := errors.Join(err, missing, server.stop()); err != nil {
		return fmt.Errorf("saving Redis: %w", err)
	}
	found.state("Redis, RDB file, MB", float64(info.Size())/1e6)

	began := time.Now()
	if server, err = startPrograms(ctx, open, redisCommand(port, dir)); err != nil {
		return err
	}
	found.state("Redis, restart until it answers, s", time.Since(began).Seconds())
	var commands []string
	for _, title := range held.people.Titles {
		commands = append(commands, "ZCARD "+title)
	}
	replies, err := ask(commands...)
	loaded := 0
	for reply := range strings.FieldsSeq(replies) {
		users, _ := strconv.Atoi(reply[1:]) // digits, unless err says otherwise
		loaded += users
	}
	found.state("Redis, memberships after the restart", float64(loaded))
	return errors.Join(err, server.stop())
}

func (s *redisUsers) writeBySegment(batch []membership) (wrong, err error) {
	for _, m := range batch {
		s.request = s.load.appendTitle(append(s.request, "ZADD "...), m)
		s.request = strconv.AppendInt(append(s.request, " GT "...), m.expiry, 10)
		s.request = append(s.load.appendID(append(s.request, ' '), m), "\r\n"...)
	}
	return nil, s.exchange(len(batch))
}
