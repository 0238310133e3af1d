package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"time"
)

// addPeers starts PostgreSQL alone and beside Redis, and fills Redis. The two share a table, to which they send the same
// statements.
func (r *dayRun) addPeers(ctx context.Context) error {
	table, err := r.addTable(ctx, "peers")
	if err != nil {
		return err
	}
	pool, err := postgresPool(ctx, table.server.URL())
	if err != nil {
		return err
	}
	r.stops = append(r.stops, func() error { pool.Close(); return nil })
	if r.has(postgresAlone) {
		j := job{name: postgresAlone, base: thisProgram, pids: []int{table.server.Pid()}, open: openPostgres(pool)}
		r.contenders = append(r.contenders, &dayContender{job: j, table: table})
	}
	if !r.has(postgresAndRedis) {
		return nil
	}
	port := r.port(dayRedisPort)
	added := make([]atomic.Int64, len(r.people.Titles))
	// open returns senders that write to Redis, and then do something else.
	open := func(ctx context.Context, w workload, then func([]membership) error) (*redisUsers, error) {
		s, err := openRedis(ctx, net.JoinHostPort("127.0.0.1", port))
		if err != nil {
			return nil, err
		}
		return &redisUsers{redisSender: s.(*redisSender), load: w, do: func(s *redisUsers, batch []membership) (wrong, err error) {
			for _, m := range batch {
				s.request = s.load.appendTitle(append(s.request, "ZADD "...), m)
				s.request = strconv.AppendInt(append(s.request, " GT "...), m.expiry, 10)
				s.request = append(s.load.appendID(append(s.request, ' '), m), "\r\n"...)
				if int(m.user) >= r.people.Users {
					added[m.segment].Add(1)
				}
			}
			if err := s.exchange(len(batch)); err != nil {
				return nil, err
			}
			return nil, then(batch)
		}}, nil
	}
	redis, err := startPrograms(ctx, func(ctx context.Context, _ int, w workload) (sender, error) {
		return open(ctx, w, func([]membership) error { return nil })
	}, redisCommand(port, r.nodes.Dir, "--appendonly", "no"))
	if err != nil {
		return err
	}
	r.stops = append(r.stops, redis.stop)
	j := job{name: postgresAndRedis, base: thisProgram, pids: []int{redis.pids[0], table.server.Pid()}}
	j.open = func(ctx context.Context, _ int, w workload) (sender, error) {
		return open(ctx, w, postgresSender{ctx, pool, w}.write)
	}
	r.contenders = append(r.contenders, &dayContender{job: j, table: table, check: func(ctx context.Context) error {
		sizes := r.people.Sizes()
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		s, err := open(ctx, workload{}, nil)
		if err != nil {
			return err
		}
		defer s.close()
		for segment, title := range r.people.Titles {
			s.request, s.reply = fmt.Appendf(nil, "ZCARD %s\r\n", title), nil
			if err := s.exchange(1); err != nil {
				return err
			}
			if want := sizes[segment] + added[segment].Load(); string(s.reply) != fmt.Sprintf(":%d\r\n", want) {
				return fmt.Errorf("the size of %s in Redis is %q, want %d", title, s.reply, want)
			}
		}
		return nil
	}})
	return (&store{service: redis, holding: r.holding}).writeInBulk(ctx, "redis", "", r.found, r.people.Memberships, r.at)
}
