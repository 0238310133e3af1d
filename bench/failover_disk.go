package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/testenv/limp"
)

// syncDelays are the kinds of fault in which the leader's disk becomes slow, and stays so.
var syncDelays = map[string]time.Duration{"disk-0.5s": 500 * time.Millisecond, "disk-3s": 3 * time.Second, "disk-hung": limp.Hung}

const (
	slowDiskRate   = 100                    // writes/s; each that waits needs a connection
	slowDiskWarmUp = time.Second            // is not measured
	slowDiskWindow = 8 * time.Second        // for each p99
	slowDiskLater  = 15 * time.Second       // from the fault until the second window
	stalledFrom    = 250 * time.Millisecond // half of the shortest delay
)

// slowDiskFigures are what the clients of the healthy nodes have seen of one slow disk.
type slowDiskFigures struct {
	Kind           string  `json:"kind"`
	System         string  `json:"system"`
	Sent           int     `json:"sent"` // writes since the fault, each once
	Failed         int     `json:"failed"`
	FailedSeconds  float64 `json:"failedSeconds"`  // from the fault until the last write that failed was due
	StalledSeconds float64 `json:"stalledSeconds"` // the same for the writes that failed or stalled
	HealthyP99     float64 `json:"healthyP99Milliseconds"`
	LaterP99       float64 `json:"laterP99Milliseconds"` // a failed write counts as the whole timeout
}

// measureSlowDisks gives each slow disk to new clusters of Headcount and of etcd.
func (c *failoverCommand) measureSlowDisks(ctx context.Context, errs io.Writer) (all []slowDiskFigures, _ error) {
	if len(c.slowDisks) == 0 {
		return nil, nil
	}
	if err := limp.CanSlowSyncs(); err != nil {
		return nil, err
	}
	type system struct {
		name    string
		measure func(context.Context, time.Duration) (slowDiskFigures, error)
	}
	systems := []system{{"headcount", c.slowHeadcount}}
	if missing := peers.Etcd().Missing(); missing != "" {
		fmt.Fprintf(errs, "left out, since it is not installed: %s\n", missing)
	} else {
		systems = append(systems, system{"etcd", c.slowEtcd})
	}
	for _, kind := range c.slowDisks {
		for i := range c.times {
			for _, s := range systems {
				fmt.Fprintf(errs, "%s %d of %d: %s\n", kind, i+1, c.times, s.name)
				figures, err := s.measure(ctx, syncDelays[kind])
				if err != nil {
					return nil, fmt.Errorf("%s: %s: %w", kind, s.name, err)
				}
				figures.Kind, figures.System = kind, s.name
				all = append(all, figures)
			}
		}
	}
	return all, nil
}

func (c *failoverCommand) slowHeadcount(ctx context.Context, delay time.Duration) (figures slowDiskFigures, err error) {
	cluster, err := local.Start(ctx, c.nodes)
	if err != nil {
		return figures, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	steady, cancel := context.WithTimeout(ctx, steadyTimeout)
	defer cancel()
	id, err := cluster.AwaitSteady(steady, steadyFor)
	if err != nil {
		return figures, err
	}
	var number int
	if _, err := fmt.Sscanf(id, "n%d", &number); err != nil {
		return figures, fmt.Errorf("the leader %q: %w", id, err)
	}
	open := drive.OpenHTTPWithin(cluster.Addresses(), drive.AttemptTimeout)
	return slowLeader(ctx, open, cluster.Pids()[:c.nodes.Nodes], number-1, delay)
}

func (c *failoverCommand) slowEtcd(ctx context.Context, delay time.Duration) (figures slowDiskFigures, err error) {
	dir, err := os.MkdirTemp(c.nodes.Dir, "etcd-")
	if err != nil {
		return figures, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	setup := peers.Setup{Nodes: c.nodes, Dir: dir, Timeout: drive.AttemptTimeout}
	etcd, err := peers.Etcd().Start(ctx, setup)
	if err != nil {
		return figures, err
	}
	defer func() { err = errors.Join(err, etcd.Stop()) }()
	leader, err := peers.EtcdLeader(setup)
	if err != nil {
		return figures, err
	}
	return slowLeader(ctx, etcd.Open, etcd.Pids, leader, delay)
}

// slowLeader writes to the other nodes before and while the leader's syncs are delayed. The leader is an index of
// pids, and open takes such an index as the node to connect to.
func slowLeader(ctx context.Context, open drive.Opener, pids []int, leader int, delay time.Duration) (slowDiskFigures, error) {
	openOthers := func(ctx context.Context, number int, w drive.Workload) (drive.Sender, error) {
		after := 1 + number%(len(pids)-1)
		return open(ctx, (leader+after)%len(pids), w)
	}
	var began time.Time
	var repair func()
	attempts, err := drive.Attempts(ctx, openOthers, slowDiskRate, func() (err error) {
		if err := drive.Sleep(ctx, slowDiskWarmUp+slowDiskWindow); err != nil {
			return err
		}
		began = time.Now()
		if repair, err = limp.SlowSyncs(pids[leader], delay); err != nil {
			return err
		}
		return drive.Sleep(ctx, slowDiskLater+slowDiskWindow)
	})
	if repair != nil {
		repair() // only now, or it would rescue the last writes
	}
	return sumUpSlowDisk(attempts, began), err
}

func sumUpSlowDisk(attempts []drive.Attempt, fault time.Time) (f slowDiskFigures) {
	var healthy, later []float64
	for _, a := range attempts {
		since, took := a.Due.Sub(fault), a.Took
		if a.Failed {
			took = max(took, drive.AttemptTimeout)
		}
		milliseconds := float64(took.Microseconds()) / 1000
		if since+a.Took < 0 {
			if since >= -slowDiskWindow {
				healthy = append(healthy, milliseconds)
			}
			continue
		}
		f.Sent++
		if a.Failed {
			f.Failed++
			f.FailedSeconds = max(f.FailedSeconds, since.Seconds())
		}
		if took >= stalledFrom {
			f.StalledSeconds = max(f.StalledSeconds, since.Seconds())
		}
		if since >= slowDiskLater {
			later = append(later, milliseconds)
		}
	}
	slices.Sort(healthy)
	slices.Sort(later)
	f.HealthyP99, f.LaterP99 = quantile(healthy, 0.99), quantile(later, 0.99)
	return f
}

func printSlowDisks(out io.Writer, all []slowDiskFigures) {
	fmt.Fprintf(out, "%d writes/s to the healthy nodes, for %v after the fault; a write stalls from %v, and fails after %v\n",
		slowDiskRate, slowDiskLater+slowDiskWindow, stalledFrom, drive.AttemptTimeout)
	tenths := func(number float64) string { return fmt.Sprintf("%.1f", number) }
	rows := [][]string{{"leader", "system", "fail until s", "stall until s", "sent", "failed", "healthy p99 ms", fmt.Sprintf("p99 ms after %v", slowDiskLater)}}
	for _, f := range all {
		rows = append(rows, []string{
			f.Kind, f.System, tenths(f.FailedSeconds), tenths(f.StalledSeconds),
			report.Grouped(float64(f.Sent)), report.Grouped(float64(f.Failed)), tenths(f.HealthyP99), tenths(f.LaterP99),
		})
	}
	report.PrintTable(out, rows)
}
