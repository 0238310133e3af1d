package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
)

const (
	// probeRate is of the single writes beside a fill, and of each kind of read. They show how long a request may wait.
	probeRate = 100
	// ahead is how far the population's lifetimes begin in the future, so that nothing of it expires during a run.
	ahead = 24 * time.Hour
)

// growCommand takes one cluster through its life: it is filled, written to, restarted, restored, and given more nodes.
type growCommand struct {
	storeOptions
	population string
	scale      float64
	rate       float64
	to         int // nodes
	stepwise   bool
}

func (c *growCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.nodes)
	definePostgres(flags, &c.nodes)
	c.defineTurns(flags)
	c.defineBeside(flags)
	flags.IntVar(&c.nodes.Nodes, "nodes", local.Nodes, "`nodes` at first: 3, or 1 without the parts snapshots, heal, joins and erase")
	definePopulation(flags, &c.population, &c.scale)
	flags.Float64Var(&c.rate, "rate", 5000, "`writes` per second beside the tick and the joins")
	flags.IntVar(&c.to, "to", 2*local.Nodes, "`nodes` that the cluster grows to")
	flags.BoolVar(&c.stepwise, "stepwise", false, "each node joins when the last one has its replicas, instead of all at once")
	flags.StringVar(&c.nodes.Logs, "logs", "", "`directory` that keeps the nodes' logs; it is made, and files in it are appended to")
	flags.StringVar(&c.parts, "only", "writes,tick,restart,backup,joins", "the `parts` to measure, separated by commas: fill (with memory and the final check; "+
		"all others but redis imply it), beside (audiences, idle and beside writes), saved (100 audiences, which stay), writes (beside an empty cluster), tick, restart, snapshots (their cost, and restarts after kill -9), "+
		"heal, backup (and restore), joins, spread (a restore onto nine small nodes), erase (a third of the users), redis (its restart from an RDB file)")
}

func (c *growCommand) validate() error {
	if missing := peers.PostgresMissing(); c.nodes.Postgres == "auto" && missing != "" {
		return fmt.Errorf("--postgres auto: install %s", missing)
	}
	if c.nodes.Nodes != local.Nodes && (c.nodes.Nodes != 1 || c.has("snapshots", "heal", "joins", "erase")) {
		return errors.New("--nodes: give 3, or 1 without the parts snapshots, heal, joins and erase")
	}
	if missing := peers.RedisMissing(); c.has("redis") && missing != "" {
		return fmt.Errorf("--only redis: install %s", missing)
	}
	return errors.Join(
		c.storeOptions.validate("fill", "beside", "saved", "writes", "tick", "restart", "snapshots", "heal", "backup", "joins", "spread", "erase", "redis"), validatePopulation(c.population, c.scale),
		within("rate", c.rate, 1, rateMax), within("to", c.to, local.Nodes+1, local.NodesMax),
	)
}

func (c *growCommand) run(ctx context.Context, errs io.Writer) (_ report.Report, err error) {
	held := holding{populations[c.population].generate(c.scale), time.Now().Add(ahead).Unix()}
	found := &report.Jobs{Progress: errs, About: strings.TrimSpace(fmt.Sprintf("%s: %s memberships of %s users, %d processors %s",
		c.population, report.Grouped(float64(held.people.Memberships)), report.Grouped(float64(held.people.Users)), runtime.NumCPU(), &c.nodes.Settings))}
	if c.has("redis") {
		if found.Note(c.measureRedis(ctx, held, found)); c.parts == "redis" {
			return found, nil
		}
	}
	if c.nodes.Logs != "" {
		if err := os.MkdirAll(c.nodes.Logs, 0o755); err != nil {
			return nil, err
		}
	}
	w, err := startWatched(ctx, "full", c.nodes, held, found)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, w.close()) }()
	if err := c.measureFill(ctx, w); err != nil {
		found.Note(err)
		return found, nil
	}
	// The restore comes after the tick, so that the joins begin with no memory that expired memberships have left.
	for _, part := range []struct {
		name    string
		measure func(context.Context, *watched) error
	}{
		{"beside", c.measureQuestions},
		{"saved", c.measurePass},
		{"writes", c.measureWrites},
		{"tick", c.measureTick},
		{"restart", c.measureRestarts},
		{"snapshots", c.measureSnapshots},
		{"heal", c.measureHealing},
		{"backup", c.measureBackup},
		{"joins", c.measureJoins},
		{"spread", c.measureSpread},
		{"erase", c.measureErasure},
	} {
		if c.has(part.name) && ctx.Err() == nil {
			found.Note(part.measure(ctx, w))
			w.statePeaks(part.name)
		}
	}
	found.Note(w.check(ctx))
	return found, nil
}

func (c *growCommand) measureFill(ctx context.Context, w *watched) error {
	defer w.statePeaks("the fill")
	if err := w.beside(ctx, "filling", probeRate, func() error {
		defer w.watchWriting(ctx, "filling")()
		return w.timeReads(ctx, "filling", func() error { return w.fill(ctx, "", w.found) })
	}); err != nil {
		return err
	}
	w.found.WantNone("filling, failed bulk requests", w.filling().Failed())
	if w.cluster.PostgresURL() != "" {
		began := time.Now()
		if err := w.awaitCopy(ctx); err != nil {
			return err
		}
		w.found.State("PostgreSQL catches up after the fill, s", time.Since(began).Seconds())
	}
	return w.stateShards(ctx, "after the fill")
}

// measureWrites compares the cluster with an empty one that takes the same writes.
func (c *growCommand) measureWrites(ctx context.Context, full *watched) (err error) {
	nodes := c.nodes
	nodes.Port += local.Nodes // those of the nodes that join later
	nodes.Logs = ""           // its nodes have the same IDs
	if full.cluster.PostgresURL() != "" {
		nodes.Postgres = "auto" // its rows must not get into the other's table
	}
	empty, err := startWatched(ctx, "empty", nodes, full.holding, full.found)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, empty.close()) }()
	var turns []drive.Turn
	for _, w := range []*watched{full, empty} {
		j := w.additions(w.name, 0, turnConnections)
		j.Base, j.Finish = empty.name, w.awaitCopy
		turns = append(turns, drive.Turn{j})
	}
	full.found.Measure(ctx, fmt.Sprintf("single writes, %d connections", turnConnections), c.runs, c.duration, turns...)
	return nil
}

// measureJoins adds nodes by the join API under a steady load, and does nothing else to the cluster.
func (c *growCommand) measureJoins(ctx context.Context, w *watched) error {
	return w.beside(ctx, "growing", c.rate, func() error {
		if _, err := w.awaitSettled(ctx); err != nil {
			return err
		}
		before, began := w.resident(), time.Now()
		var settled time.Time
		for nodes := local.Nodes + 1; nodes <= c.to; nodes++ {
			err := w.cluster.Join(ctx)
			if w.refresh(); err == nil && (c.stepwise || nodes == c.to) {
				settled, err = w.awaitSettled(ctx)
			}
			if err != nil {
				return err
			}
		}
		w.found.State(fmt.Sprintf("growing to %d nodes, s", c.to), settled.Sub(began).Seconds())
		for i, after := range w.resident() {
			former := before[i%len(before)] // a new node is compared with one of the first
			if i < len(before) {
				w.found.State(fmt.Sprintf("n%d, resident before the joins, MiB", i+1), former)
			}
			w.found.State(fmt.Sprintf("n%d, resident after the joins, MiB", i+1), after)
			if former > 0 {
				w.found.State(fmt.Sprintf("n%d, after / before", i+1), after/former)
			}
		}
		return w.stateShards(ctx, "after the joins")
	})
}
