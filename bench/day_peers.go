package main

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
)

// addPeers starts PostgreSQL alone and beside Redis, and fills Redis. The two share a table, to which they send the same
// statements.
func (r *dayRun) addPeers(ctx context.Context) error {
	table, pool, err := r.addPeersTable(ctx)
	if err != nil {
		return err
	}
	if r.has(postgresAlone) {
		j := drive.Job{Name: postgresAlone, Base: thisProgram, Pids: []int{table.server.Pid()}, Open: peers.OpenPostgres(pool)}
		r.contenders = append(r.contenders, &dayContender{Job: j, table: table})
	}
	if !r.has(postgresAndRedis) {
		return nil
	}
	server := peers.Redis{Port: r.nodes.Port + dayRedisPort, Dir: r.nodes.Dir}
	redis, err := server.Start(ctx, peers.AddToSegment, "--appendonly", "no")
	if err != nil {
		return err
	}
	r.stops = append(r.stops, redis.Stop)
	added := make([]atomic.Int64, len(r.people.Titles))
	j := drive.Job{Name: postgresAndRedis, Base: thisProgram, Pids: []int{redis.Pids[0], table.server.Pid()}}
	j.Open = server.Opener(peers.AddToSegment, func(ctx context.Context, w drive.Workload, batch []drive.Membership) error {
		for _, m := range batch {
			if int(m.User) >= r.people.Users {
				added[m.Segment].Add(1)
			}
		}
		return peers.Upsert(ctx, pool, w, batch)
	})
	r.contenders = append(r.contenders, &dayContender{Job: j, table: table, check: func(ctx context.Context) error {
		return r.checkRedis(ctx, server, func(segment int) int64 { return added[segment].Load() })
	}})
	return (&store{Service: redis, holding: r.holding}).writeInBulk(ctx, "redis", "", r.found, r.people.Memberships, r.at)
}

// addPeersTable starts the PostgreSQL of the peers, and connects to it.
func (r *dayRun) addPeersTable(ctx context.Context) (*dayTable, *pgxpool.Pool, error) {
	table, err := r.addTable(ctx, "peers")
	if err != nil {
		return nil, nil, err
	}
	pool, err := peers.PostgresPool(ctx, table.server.URL())
	if err != nil {
		return nil, nil, err
	}
	r.stops = append(r.stops, func() error { pool.Close(); return nil })
	return table, pool, nil
}

// checkRedis wants each segment to have its members of the population, and so many more.
func (r *dayRun) checkRedis(ctx context.Context, server peers.Redis, added func(segment int) int64) error {
	got, err := server.Ask(ctx, "ZCARD", r.people.Titles...)
	if err != nil {
		return err
	}
	for segment, size := range r.people.Sizes() {
		if want := size + added(segment); got[segment] != fmt.Sprint(want) {
			return fmt.Errorf("the size of %s in Redis is %q, want %d", r.people.Titles[segment], got[segment], want)
		}
	}
	return nil
}
