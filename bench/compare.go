package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
)

const (
	compareConnectionsMax = 1024
	heldMax               = 100_000_000
)

// compareCommand measures Headcount and what else could do its job, one after the other.
type compareCommand struct {
	only         string
	peers        []peers.Peer
	runs         int
	duration     time.Duration // of each measurement
	connections  int
	held         int // memberships
	bulk         int
	segments     int
	nodes        local.Options
	markdownPath string
	workload     string
	steps        string // of the night
	day          dayOptions
}

func (c *compareCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.nodes)
	flags.StringVar(&c.only, "only", "", "measure these `peers` alone, separated by commas: "+strings.Join(peerNames(), ", ")+"; with --workload day: "+strings.Join(dayPeers, ", ")+" (only if named); with views: "+strings.Join(viewsPeers, ", "))
	flags.IntVar(&c.runs, "runs", 1, "how often each is measured; the medians are printed")
	flags.DurationVar(&c.duration, "duration", 5*time.Second, "how long single writes, and then requests of many, are sent in each run")
	flags.IntVar(&c.connections, "connections", 64, "connections in all; each has one request under way")
	flags.IntVar(&c.held, "held", 1_000_000, "`memberships`, each of another user, that are put in before the measurement")
	flags.IntVar(&c.bulk, "bulk", 1000, "`records` of a request of many")
	flags.IntVar(&c.segments, "segments", 300, "segments, drawn by Zipf's law")
	flags.StringVar(&c.workload, "workload", "uniform", "its `name`: uniform; day, which is mostly renewals, has the copy to PostgreSQL on, and takes --scale in place of --held and --segments; "+
		"views, which is like day, but writes each membership about ten times; or night, which imports and replaces a list of --held members")
	flags.StringVar(&c.steps, "steps", strings.Join(nightSteps, ","), "night: its `steps` in their order, separated by commas")
	c.day.define(flags)
	flags.StringVar(&c.markdownPath, "markdown", "", "write the tables to this `file` too")
}

func peerNames() (names []string) {
	for _, p := range peers.All() {
		names = append(names, p.Name)
	}
	return names
}

// has reports whether a peer is to be measured.
func (c *compareCommand) has(name string) bool {
	return c.only == "" && name != watching || slices.Contains(strings.Split(c.only, ","), name)
}

func (c *compareCommand) validate() error {
	names := peerNames()
	switch {
	case c.workload == "day":
		names = dayPeers
		if err := c.validateDay(); err != nil {
			return err
		}
	case c.workload == "views":
		names = viewsPeers
		if err := c.validateViews(); err != nil {
			return err
		}
	case c.workload == "night":
		names = nightPeers
		if missing := peers.PostgresMissing(); missing != "" {
			return fmt.Errorf("--workload night: install %s", missing)
		}
		if slices.ContainsFunc(strings.Split(c.steps, ","), func(step string) bool { return !slices.Contains(nightSteps, step) }) {
			return fmt.Errorf("--steps: give some of %s", strings.Join(nightSteps, ", "))
		}
	case c.workload != "uniform":
		return fmt.Errorf("--workload: there is no %q: give uniform, day, views or night", c.workload)
	case c.day.against != "" || c.day.scale != 1 || c.day.repeats != 1 || c.day.repeatsSettings != nil || c.day.bulkOnly || c.day.dailyCheck || c.day.expiries != 0:
		return errors.New("--against, --scale, --bulk-only, --daily-check, --expiries, --repeats and --repeats-set need --workload day")
	}
	for name := range strings.SplitSeq(c.only, ",") {
		if c.only != "" && !slices.Contains(names, name) {
			return fmt.Errorf("--only: there is no %q: give some of %s", name, strings.Join(names, ", "))
		}
	}
	c.peers = slices.DeleteFunc(peers.All(), func(p peers.Peer) bool { return !c.has(p.Name) })
	return errors.Join(
		within("duration", c.duration, durationMin, drive.DurationMax), within("runs", c.runs, 1, runsMax),
		within("connections", c.connections, 1, compareConnectionsMax), within("held", c.held, 0, heldMax),
		within("bulk", c.bulk, 2, bulkMax), within("segments", c.segments, 1, segmentsMax),
	)
}

func (c *compareCommand) starts() *local.Options { return &c.nodes }

func (c *compareCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	if run := map[string]func(context.Context, io.Writer) *report.Jobs{"day": c.runDay, "views": c.runViews, "night": c.runNight}[c.workload]; run != nil {
		found := run(ctx, errs)
		return found, report.WriteMarkdown(c.markdownPath, found)
	}
	found := newCompareReport(c)
	for number := range c.runs {
		for _, p := range c.peers {
			if missing := p.Missing(); missing != "" {
				found.LeftOut[p.Name] = missing
				continue
			}
			fmt.Fprintf(errs, "run %d of %d: %s\n", number+1, c.runs, p.Name)
			if err := c.measure(ctx, p, found); err != nil {
				return nil, fmt.Errorf("%s: %w", p.Name, err)
			}
		}
	}
	return found, report.WriteMarkdown(c.markdownPath, found)
}

// measure starts the peer, fills it, measures it and stops it.
func (c *compareCommand) measure(ctx context.Context, p peers.Peer, found *compareReport) (err error) {
	dir, err := os.MkdirTemp(c.nodes.Dir, p.Name+"-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := os.Chmod(dir, 0o755); err != nil { // for PostgreSQL's account
		return err
	}
	s, err := p.Start(ctx, peers.Setup{Nodes: c.nodes, Dir: dir, Bulk: c.bulk})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Stop()) }()

	load := drive.Workload{Bulk: c.bulk, Segments: c.segments, Users: max(1_000_000, c.held), Seed: rand.Uint64()}
	before := float64(local.Memory(s.Pids))
	memberships, err := drive.Fill(ctx, s, load, c.held)
	if err != nil {
		return fmt.Errorf("putting in what it is to hold: %w", err)
	}
	if first := found.Single.Find(p.Name) == nil; first && p.Copies > 0 { // others keep nothing
		memory := float64(local.Memory(s.Pids))
		found.Held = append(found.Held, held{p.Name, p.Durability, p.Copies, memory, (memory - before) / max(1, float64(memberships))})
	}
	for _, m := range []struct {
		bulk int
		into *report.Results
	}{{0, &found.Single}, {c.bulk, &found.Bulk}} {
		load.Bulk = m.bulk
		load.Seed++
		w, err := drive.OpenWorkers(ctx, s, load, c.connections, c.duration)
		if err != nil {
			return err
		}
		w.Run(ctx, drive.NewPace(0, c.duration))
		f, _ := w.Figures()
		w.Close()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		m.into.Add(p.Name, f)
	}
	return nil
}
