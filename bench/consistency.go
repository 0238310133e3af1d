package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/client"
	"headcount/internal/testenv/population"
)

const consistencySegments = 5000

// consistencyCommand measures what the default, linearizable lookups cost beside local ones.
type consistencyCommand struct {
	storeOptions
	memberships, samples int
}

func (c *consistencyCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.nodes)
	c.defineTurns(flags)
	c.defineBeside(flags)
	flags.IntVar(&c.memberships, "memberships", 2_000_000, "memberships of the cluster; every user has 20")
	flags.IntVar(&c.samples, "samples", 500, "lookups of each kind that follow a write")
	flags.StringVar(&c.parts, "only", "rate,beside,latency", "the `parts` to measure, separated by commas")
}

func (c *consistencyCommand) validate() error {
	return errors.Join(c.storeOptions.validate("rate", "beside", "latency"),
		within("memberships", c.memberships, 10_000, heldMax), within("samples", c.samples, 1, lookupsMax))
}

func (c *consistencyCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	found := &report.Jobs{Progress: errs, About: fmt.Sprintf("%s memberships, %d connections, %d turns of %s, %d processors %s",
		report.Grouped(float64(c.memberships)), turnConnections, c.runs, c.duration, runtime.NumCPU(), &c.nodes.Settings)}
	found.Note(c.measure(ctx, found))
	found.Note(ctx.Err())
	return found, nil
}

func (c *consistencyCommand) measure(ctx context.Context, found *report.Jobs) (err error) {
	s, err := c.startCluster(ctx, thisProgram, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Stop()) }()
	s.name = thisProgram
	s.holding = holding{population.Skewed(c.memberships/population.SegmentsPerUser, consistencySegments), time.Now().Unix()}
	if err := s.fill(ctx, "", found); err != nil {
		return err
	}
	local, byDefault := s.job("local", drive.OpenCalls(s.addresses, lookUpLocally), turnConnections), s.job("default", s.lookUp, turnConnections)
	local.Base, byDefault.Base = local.Name, local.Name
	if c.has("rate") {
		found.Measure(ctx, "lookups", c.runs, c.duration, drive.Turn{local}, drive.Turn{byDefault})
	}
	if c.has("beside") {
		for _, rate := range c.beside {
			found.Measure(ctx, fmt.Sprintf("lookups beside %s writes/s", report.Grouped(rate)), c.runs, c.duration,
				drive.Turn{local, s.renewals("writes beside local", rate, turnConnections)},
				drive.Turn{byDefault, s.renewals("writes beside default", rate, turnConnections)})
		}
	}
	if c.has("latency") {
		return c.measureLatency(ctx, s, found)
	}
	return nil
}

func lookUpLocally(w *drive.Workload, m drive.Membership) drive.Call {
	call := lookUpUser(w, m)
	call.Path += "?consistency=local"
	return call
}

// measureLatency writes to one node, and at once looks the user up there, if that node follows the user's shard.
func (c *consistencyCommand) measureLatency(ctx context.Context, s *store, found *report.Jobs) error {
	headcount, follows, err := openFollower(ctx, s.addresses)
	if err != nil {
		return err
	}
	defer headcount.Close()
	kinds := []struct {
		name    string
		options []client.ReadOption
		took    []time.Duration
		missed  uint64
	}{{name: "local", options: []client.ReadOption{client.Local()}}, {name: "default"}}
	for user, sample := 0, 0; sample < 2*c.samples; user++ {
		id := fmt.Sprint("opts-out-", user)
		written, err := headcount.Put(ctx, client.Membership{ID: id, Segment: "optout"})
		if err != nil {
			return err
		}
		if !follows(written.Version) {
			continue
		}
		kind, began := &kinds[sample%2], time.Now()
		_, isMember, err := headcount.Member(ctx, id, "optout", kind.options...)
		if err != nil {
			return err
		}
		kind.took = append(kind.took, time.Since(began))
		if sample++; !isMember {
			kind.missed++
		}
	}
	for _, kind := range kinds {
		slices.Sort(kind.took)
		found.State(kind.name+" lookup on a follower after a write, p50, ms", kind.took[len(kind.took)/2].Seconds()*1000)
		found.State(kind.name+" lookup on a follower after a write, p99, ms", kind.took[len(kind.took)*99/100].Seconds()*1000)
	}
	found.State("local lookups that miss the write", float64(kinds[0].missed))
	found.WantNone("default lookups that miss the write", kinds[1].missed)
	return nil
}

// openFollower returns a client of a node that does not lead the first shard. follows reports whether that node leads none of
// the shards of a write.
func openFollower(ctx context.Context, addresses []string) (_ *client.Client, follows func(client.Version) bool, _ error) {
	for _, address := range addresses {
		headcount, err := client.New(client.Options{}, "http://"+address)
		if err != nil {
			return nil, nil, err
		}
		status, err := headcount.Cluster(ctx)
		if err == nil && status.Shards[0].Leader != status.AnsweredBy {
			return headcount, func(written client.Version) bool {
				return !slices.ContainsFunc(status.Shards, func(s client.ShardStatus) bool { return s.Leader == status.AnsweredBy && written[s.Shard] > 0 })
			}, nil
		}
		if headcount.Close(); err != nil {
			return nil, nil, err
		}
	}
	return nil, nil, errors.New("no node is a follower: give --nodes 3")
}
