package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"syscall"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
)

// fault is something that happens to the leader of a shard.
type fault struct {
	name   string
	signal syscall.Signal
	lasts  time.Duration // then it is continued; 0: it is started again
}

var faults = []fault{
	{name: "kill", signal: syscall.SIGKILL},
	{name: "pause", signal: syscall.SIGSTOP, lasts: 4 * time.Second},
	{name: "stop", signal: syscall.SIGTERM},
}

const (
	// Writes are watched for so long after a fault, or after the node has ended. Five seconds
	// into its term a leader hands over to the preferred one: that is not what is measured.
	afterFault = 4500 * time.Millisecond
	// The cluster is left alone for so long when it is whole again: longer than until a leader
	// hands over to the preferred one.
	steadyFor       = 6 * time.Second
	steadyTimeout   = time.Minute
	restartDelay    = 2 * time.Second // of a node that has ended
	faultTimesMax   = 1000
	failoverRateMax = 50_000
)

// failoverCommand measures how long nothing is acknowledged when something happens to a leader,
// and whether anything acknowledged is lost.
type failoverCommand struct {
	nodes       local.Options
	kinds       string
	faults      []fault
	slowDisks   []string // keys of syncDelays
	times       int
	rate        float64
	connections int
}

func (c *failoverCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.nodes)
	definePostgres(flags, &c.nodes)
	flags.IntVar(&c.nodes.Nodes, "nodes", local.Nodes, "nodes of the cluster")
	flags.StringVar(&c.kinds, "kind", "kill,pause,stop", "what happens to the leader, `kinds` separated by commas; each has a cluster of its own. "+
		"disk-0.5s, disk-3s and disk-hung delay its syncs with strace, also in etcd, and ignore --rate and --connections")
	flags.IntVar(&c.times, "times", 5, "how often each of them happens")
	flags.Float64Var(&c.rate, "rate", 2000, "`writes` per second, due at fixed instants")
	flags.IntVar(&c.connections, "connections", 64, "writers; each goes on to the next node where one fails")
}

func (c *failoverCommand) validate() error {
	for kind := range strings.SplitSeq(c.kinds, ",") {
		if syncDelays[kind] > 0 {
			c.slowDisks = append(c.slowDisks, kind)
			continue
		}
		before := len(c.faults)
		for _, f := range faults {
			if f.name == kind {
				c.faults = append(c.faults, f)
			}
		}
		if len(c.faults) == before {
			return fmt.Errorf("--kind: there is no %q: give kill, pause, stop, disk-0.5s, disk-3s or disk-hung", kind)
		}
	}
	return errors.Join(
		within("times", c.times, 1, faultTimesMax), within("rate", c.rate, 1, failoverRateMax),
		within("connections", c.connections, 1, connectionsMax), within("nodes", c.nodes.Nodes, local.Nodes, local.NodesMax),
	)
}

func (c *failoverCommand) starts() *local.Options { return &c.nodes }

func (c *failoverCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	slowDisks, err := c.measureSlowDisks(ctx, errs)
	if err != nil {
		return nil, err
	}
	found := &failoverReport{Rate: c.rate, Connections: c.connections, SlowDisks: slowDisks}
	for _, f := range c.faults {
		figures, err := c.measure(ctx, f, errs)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		found.Kinds = append(found.Kinds, figures)
	}
	return found, nil
}

// measure has one kind of fault happen to a new cluster.
func (c *failoverCommand) measure(ctx context.Context, f fault, errs io.Writer) (figures failoverFigures, err error) {
	cluster, err := local.Start(ctx, c.nodes)
	if err != nil {
		return figures, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	writers, err := drive.StartWriters(ctx, cluster.Addresses(), c.connections, c.rate)
	if err != nil {
		return figures, err
	}
	var watched []drive.Span
	for i := 0; i < c.times && err == nil; i++ {
		fmt.Fprintf(errs, "%s %d of %d\n", f.name, i+1, c.times)
		var s drive.Span
		s, err = f.happen(ctx, cluster)
		watched = append(watched, s)
	}
	writers.Stop()
	if err != nil {
		return figures, err
	}
	figures.Kind = f.name
	figures.Figures, figures.Sent, figures.GapsMilliseconds = writers.Figures(watched)
	figures.Counted, err = writers.Counted(ctx)
	return figures, err
}

// happen waits until the cluster is steady, lets the fault happen to its leader, and returns
// when its effect is over.
func (f fault) happen(ctx context.Context, cluster *local.Cluster) (s drive.Span, err error) {
	steady, cancel := context.WithTimeout(ctx, steadyTimeout)
	leader, err := cluster.AwaitSteady(steady, steadyFor)
	cancel()
	if err != nil {
		return s, err
	}
	s.From = time.Now()
	if err := cluster.Signal(leader, f.signal); err != nil {
		return s, err
	}
	ended := s.From
	if f.lasts > 0 {
		if err := drive.Sleep(ctx, f.lasts); err != nil {
			return s, err
		}
		err = cluster.Signal(leader, syscall.SIGCONT)
	} else {
		ended, err = cluster.Restart(ctx, leader, restartDelay)
	}
	s.To = ended.Add(afterFault)
	return s, errors.Join(err, drive.Sleep(ctx, time.Until(s.To)))
}
