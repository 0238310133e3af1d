package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/testenv/population"
)

const (
	lookupSegmentsMax = 100_000 // the most that cluster.segments_max allows
	besideLookups     = 100     // writes/s: enough for a median, and too few to slow the lookups
)

// lookupsCommand measures how the lookup and the erasure of a user depend on the number of segments.
type lookupsCommand struct {
	storeOptions
	memberships int
	list        string
	segments    []int // as in the list
}

func (c *lookupsCommand) define(flags *flag.FlagSet) {
	c.storeOptions.define(flags)
	flags.IntVar(&c.memberships, "memberships", 8_000_000, "memberships of each store; every user has 20")
	flags.StringVar(&c.list, "segments", "50,5000,100000", "up to three `numbers` of segments, separated by commas; the others are compared with the first")
	flags.StringVar(&c.parts, "only", "headcount,against,redis", "the `systems` to measure, separated by commas; redis has a sorted set for each user, and syncs every write")
}

func (c *lookupsCommand) validate() error {
	for text := range strings.SplitSeq(c.list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || len(c.segments) == storesMax || slices.Contains(c.segments, n) {
			return fmt.Errorf("--segments is %q: give up to %d different numbers, like 50,5000", c.list, storesMax)
		}
		if err := within("segments", n, population.SegmentsPerUser, lookupSegmentsMax); err != nil {
			return err
		}
		c.segments = append(c.segments, n)
	}
	c.nodes.Settings = local.Settings{
		"cluster": {fmt.Sprint("segments_max: ", lookupSegmentsMax)},
		"write":   {fmt.Sprint("timeout: ", drive.ReplyTimeout-time.Second)}, // so that a slow program has a rate, and not only time-outs
	}.With(c.nodes.Settings)
	return errors.Join(c.storeOptions.validate(thisProgram, otherProgram, "redis"), within("memberships", c.memberships, 10_000, heldMax))
}

func (c *lookupsCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	found := &report.Jobs{Progress: errs, About: fmt.Sprintf("%s memberships, %d for each user, %d connections, %d turns of %s, %d processors %s",
		report.Grouped(float64(c.memberships)), population.SegmentsPerUser, turnConnections, c.runs, c.duration, runtime.NumCPU(), &c.nodes.Settings)}
	if c.has(thisProgram) {
		found.Note(c.measure(ctx, thisProgram, c.startCluster, found))
	}
	if c.has(otherProgram) && c.against != "" {
		found.Note(c.measure(ctx, otherProgram, c.startCluster, found))
	}
	if missing := peers.RedisMissing(); c.has("redis") && missing != "" {
		found.About += "\nRedis is left out: install " + missing
	} else if c.has("redis") {
		found.Note(c.measure(ctx, "redis", c.startRedis, found))
	}
	found.Note(ctx.Err())
	return found, nil
}

// measure runs one store of a system for each number of segments, and has them take turns.
func (c *lookupsCommand) measure(ctx context.Context, system string, start func(context.Context, string, int) (*store, error), found *report.Jobs) (err error) {
	name := func(segments int) string {
		return fmt.Sprintf("%s, %s segments", system, report.Grouped(float64(segments)))
	}
	var lookups, erasures []drive.Turn
	for number, segments := range c.segments {
		s, startErr := start(ctx, system, number)
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, s.Stop()) }()
		s.name = name(segments)
		s.holding = holding{population.Skewed(c.memberships/population.SegmentsPerUser, segments), time.Now().Unix()}
		if err := s.fill(ctx, "", found); err != nil {
			return err
		}
		lookUp, erase := s.job(s.name, s.lookUp, turnConnections), s.job(s.name, s.erase, turnConnections)
		lookUp.Base, erase.Base = name(c.segments[0]), name(c.segments[0])
		// Every erasure finds its user, and half of the users stay.
		var erased atomic.Uint32
		erase.Load.Source = func() drive.Membership { return drive.Membership{User: erased.Add(1) - 1} }
		erase.Most = s.people.Users / 2 / c.runs
		lookups = append(lookups, drive.Turn{lookUp, s.renewals(s.name+", writes beside them", besideLookups, turnConnections)})
		erasures = append(erasures, drive.Turn{erase})
	}
	found.Measure(ctx, "lookups", c.runs, c.duration, lookups...)
	found.Measure(ctx, "erasures", c.runs, c.duration, erasures...)
	return nil
}

// startRedis starts a server with a sorted set of segments for each user, scored by expiry. Unlike a cluster, it has one
// copy of the data and cannot count a segment.
func (o *storeOptions) startRedis(ctx context.Context, name string, number int) (*store, error) {
	dir, err := os.MkdirTemp(o.nodes.Dir, name+"-") // goes with its parent
	if err != nil {
		return nil, err
	}
	redis := peers.Redis{Port: o.nodes.Port + number, Dir: dir}
	s, err := redis.Start(ctx, peers.AddToUser, "--appendonly", "yes", "--appendfsync", "always")
	if err != nil {
		return nil, err
	}
	return &store{Service: s, lookUp: redis.Opener(peers.ListUser, nil), erase: redis.Opener(peers.DeleteUser, nil)}, nil
}
