package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
)

// redisMemberships is about the most that Redis gets. They take it 600 MB, and a minute or more to fill.
const redisMemberships = 5_000_000

// measureRedis fills a server with a sorted set of users for each segment, has it save them, and measures its restart.
func (c *growCommand) measureRedis(ctx context.Context, held holding, found *report.Jobs) error {
	held.people = populations[c.population].generate(c.scale * min(1, redisMemberships/float64(held.people.Memberships)))
	dir, err := os.MkdirTemp(c.nodes.Dir, "redis-") // goes with its parent
	if err != nil {
		return err
	}
	redis := peers.Redis{Port: c.nodes.Port, Dir: dir}
	server, err := redis.Start(ctx, peers.AddToSegment)
	if err != nil {
		return err
	}
	err = (&store{Service: server, name: "redis", holding: held}).fill(ctx, "", found)
	if began := time.Now(); err == nil {
		_, err = redis.Ask(ctx, "SAVE")
		found.State("Redis, SAVE, s", time.Since(began).Seconds())
	}
	info, missing := os.Stat(filepath.Join(dir, "dump.rdb"))
	if err := errors.Join(err, missing, server.Stop()); err != nil {
		return fmt.Errorf("saving Redis: %w", err)
	}
	found.State("Redis, RDB file, MB", float64(info.Size())/1e6)

	began := time.Now()
	if server, err = redis.Start(ctx, peers.AddToSegment); err != nil {
		return err
	}
	found.State("Redis, restart until it answers, s", time.Since(began).Seconds())
	replies, err := redis.Ask(ctx, "ZCARD", held.people.Titles...)
	loaded := 0
	for _, reply := range replies {
		users, _ := strconv.Atoi(reply) // digits, unless err says otherwise
		loaded += users
	}
	found.State("Redis, memberships after the restart", float64(loaded))
	return errors.Join(err, server.Stop())
}
