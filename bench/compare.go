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

	"headcount/bench/local"
)

const (
	compareConnectionsMax = 1024
	heldMax               = 100_000_000
)

// compareCommand measures Headcount and what else could do its job, one after the other.
type compareCommand struct {
	only         string
	peers        []peer
	runs         int
	duration     time.Duration // of each measurement
	connections  int
	held         int // memberships
	bulk         int
	segments     int
	nodes        local.Options
	markdownPath string
	workload     string
	day          dayOptions
}

func (c *compareCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.nodes)
	flags.StringVar(&c.only, "only", "", "measure these `peers` alone, separated by commas: "+strings.Join(peerNames(), ", ")+"; with --workload day: "+strings.Join(dayPeers, ", "))
	flags.IntVar(&c.runs, "runs", 1, "how often each is measured; the medians are printed")
	flags.DurationVar(&c.duration, "duration", 5*time.Second, "how long single writes, and then requests of many, are sent in each run")
	flags.IntVar(&c.connections, "connections", 64, "connections in all; each has one request under way")
	flags.IntVar(&c.held, "held", 1_000_000, "`memberships`, each of another user, that are put in before the measurement")
	flags.IntVar(&c.bulk, "bulk", 1000, "`records` of a request of many")
	flags.IntVar(&c.segments, "segments", 300, "segments, drawn by Zipf's law")
	flags.StringVar(&c.workload, "workload", "uniform", "its `name`: uniform, or day, which is mostly renewals, has the copy to PostgreSQL on, and takes --scale in place of --held and --segments")
	c.day.define(flags)
	flags.StringVar(&c.markdownPath, "markdown", "", "write the tables to this `file` too")
}

func peerNames() (names []string) {
	for _, p := range peers() {
		names = append(names, p.name)
	}
	return names
}

// has reports whether a peer is to be measured.
func (c *compareCommand) has(name string) bool {
	return c.only == "" || slices.Contains(strings.Split(c.only, ","), name)
}

func (c *compareCommand) validate() error {
	names := peerNames()
	switch {
	case c.workload == "day":
		names = dayPeers
		if err := c.validateDay(); err != nil {
			return err
		}
	case c.workload != "uniform":
		return fmt.Errorf("--workload: there is no %q: give uniform or day", c.workload)
	case c.day.against != "" || c.day.scale != 1 || c.day.repeats != 1 || c.day.repeatsSettings != nil:
		return errors.New("--against, --scale, --repeats and --repeats-set need --workload day")
	}
	for name := range strings.SplitSeq(c.only, ",") {
		if c.only != "" && !slices.Contains(names, name) {
			return fmt.Errorf("--only: there is no %q: give some of %s", name, strings.Join(names, ", "))
		}
	}
	c.peers = slices.DeleteFunc(peers(), func(p peer) bool { return !c.has(p.name) })
	return errors.Join(
		within("duration", c.duration, durationMin, durationMax), within("runs", c.runs, 1, runsMax),
		within("connections", c.connections, 1, compareConnectionsMax), within("held", c.held, 0, heldMax),
		within("bulk", c.bulk, 2, bulkMax), within("segments", c.segments, 1, segmentsMax),
	)
}

func (c *compareCommand) starts() *local.Options { return &c.nodes }

func (c *compareCommand) run(ctx context.Context, errs io.Writer) (report, error) {
	if c.workload == "day" {
		found := c.runDay(ctx, errs)
		return found, writeMarkdown(c.markdownPath, found)
	}
	found := newCompareReport(c)
	for number := range c.runs {
		for _, p := range c.peers {
			if missing := p.missing(); missing != "" {
				found.LeftOut[p.name] = missing
				continue
			}
			fmt.Fprintf(errs, "run %d of %d: %s\n", number+1, c.runs, p.name)
			if err := c.measure(ctx, p, found); err != nil {
				return nil, fmt.Errorf("%s: %w", p.name, err)
			}
		}
	}
	return found, writeMarkdown(c.markdownPath, found)
}

// measure starts the peer, fills it, measures it and stops it.
func (c *compareCommand) measure(ctx context.Context, p peer, found *compareReport) (err error) {
	dir, err := os.MkdirTemp(c.nodes.Dir, p.name+"-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := os.Chmod(dir, 0o755); err != nil { // for PostgreSQL's account
		return err
	}
	s, err := p.start(ctx, c, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop()) }()

	load := workload{bulk: c.bulk, segments: c.segments, users: max(1_000_000, c.held), seed: rand.Uint64()}
	before := float64(local.Memory(s.pids))
	memberships, err := fill(ctx, s, load, c.held)
	if err != nil {
		return fmt.Errorf("putting in what it is to hold: %w", err)
	}
	if first := found.Single.find(p.name) == nil; first && p.copies > 0 { // others keep nothing
		memory := float64(local.Memory(s.pids))
		found.Held = append(found.Held, held{p.name, p.durability, p.copies, memory, (memory - before) / max(1, float64(memberships))})
	}
	for _, m := range []struct {
		bulk int
		into *results
	}{{0, &found.Single}, {c.bulk, &found.Bulk}} {
		load.bulk = m.bulk
		load.seed++
		w, err := openWorkers(ctx, s, load, c.connections, c.duration)
		if err != nil {
			return err
		}
		w.run(ctx, newPace(0, c.duration))
		f, _ := w.figures()
		w.close()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		m.into.add(p.name, f)
	}
	return nil
}
