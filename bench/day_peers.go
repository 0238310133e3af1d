package main

import (
	"context"
	"fmt"
	"sync/atomic"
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
	server := redisServer{Port: r.nodes.Port + dayRedisPort, Dir: r.nodes.Dir}
	redis, err := server.start(ctx, addToSegment, "--appendonly", "no")
	if err != nil {
		return err
	}
	r.stops = append(r.stops, redis.stop)
	added := make([]atomic.Int64, len(r.people.Titles))
	j := job{name: postgresAndRedis, base: thisProgram, pids: []int{redis.pids[0], table.server.Pid()}}
	j.open = server.opener(addToSegment, func(ctx context.Context, w workload, batch []membership) error {
		for _, m := range batch {
			if int(m.user) >= r.people.Users {
				added[m.segment].Add(1)
			}
		}
		return upsert(ctx, pool, w, batch)
	})
	r.contenders = append(r.contenders, &dayContender{job: j, table: table, check: func(ctx context.Context) error {
		got, err := server.ask(ctx, "ZCARD", r.people.Titles...)
		if err != nil {
			return err
		}
		for segment, size := range r.people.Sizes() {
			if want := size + added[segment].Load(); got[segment] != fmt.Sprint(want) {
				return fmt.Errorf("the size of %s in Redis is %q, want %d", r.people.Titles[segment], got[segment], want)
			}
		}
		return nil
	}})
	return (&store{service: redis, holding: r.holding}).writeInBulk(ctx, "redis", "", r.found, r.people.Memberships, r.at)
}
