package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/testenv/population"
)

const (
	scaleNodesMax = 16
	scalePorts    = 50 // of one cluster
)

// scaleParts begin with the reads, because writes change their answers.
var scaleParts = []string{"audience", "lookups", "single", "bulk"}

// scaleCommand calculates what more nodes gain. The nodes share this machine, so their rates say nothing. With a machine
// for each node, the busiest would set the rate: so the figure is that node's processor time, less what it takes at rest.
type scaleCommand struct {
	storeOptions
	memberships, segments int
	list                  string
	sizes                 []clusterSize // as in the list
}

type clusterSize struct{ nodes, shards int }

func (c *scaleCommand) define(flags *flag.FlagSet) {
	c.storeOptions.define(flags)
	flags.IntVar(&c.memberships, "memberships", 16_000_000, "memberships of each cluster; every user has 20")
	flags.IntVar(&c.segments, "segments", 300, "segments of each cluster")
	flags.StringVar(&c.list, "clusters", "3:1,6:2,12:4", "`nodes:shards` of each cluster, separated by commas; the others are compared with the first")
	flags.StringVar(&c.parts, "only", strings.Join(scaleParts, ","), "the `parts` to measure, separated by commas")
}

func (c *scaleCommand) validate() error {
	for text := range strings.SplitSeq(c.list, ",") {
		var size clusterSize
		_, err := fmt.Sscanf(text+"\n", "%d:%d\n", &size.nodes, &size.shards)
		if err != nil || size.nodes < 1 || size.nodes > scaleNodesMax || size.shards < 1 || slices.Contains(c.sizes, size) {
			return fmt.Errorf("--clusters is %q: give different ones of up to %d nodes, like 3:1,12:4", c.list, scaleNodesMax)
		}
		c.sizes = append(c.sizes, size)
	}
	return errors.Join(c.storeOptions.validate(scaleParts...),
		within("memberships", c.memberships, 10_000, heldMax), within("segments", c.segments, population.SegmentsPerUser, segmentsMax))
}

func (c *scaleCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	found := &report.Jobs{Progress: errs, About: fmt.Sprintf("%s memberships in %d segments, %d turns of %s, %d processors %s",
		report.Grouped(float64(c.memberships)), c.segments, c.runs, c.duration, runtime.NumCPU(), &c.nodes.Settings)}
	found.Note(c.measure(ctx, found))
	return found, nil
}

// measure runs one size after the other, because the nodes of the others would take a processor even at rest.
func (c *scaleCommand) measure(ctx context.Context, found *report.Jobs) error {
	held := holding{population.Skewed(c.memberships/population.SegmentsPerUser, c.segments), time.Now().Unix()}
	var all []*meteredCluster
	for _, size := range c.sizes {
		clusters, err := c.measureSize(ctx, size, held, found)
		if err != nil {
			return err
		}
		all = append(all, clusters...)
	}
	for part := range strings.SplitSeq(c.parts, ",") {
		for _, m := range all {
			found.State(fmt.Sprintf("%s: %s: the busiest node, µs each", part, m.name), report.Median(m.costs[part]))
		}
		for _, m := range all[1:] {
			gain := report.Median(all[0].costs[part]) / report.Median(m.costs[part])
			found.State(fmt.Sprintf("%s: %s: calculated speed, times that of %s", part, m.name, all[0].name), gain)
		}
	}
	return nil
}

// measureSize fills a cluster of each program, has them take turns, and stops them.
func (c *scaleCommand) measureSize(ctx context.Context, size clusterSize, held holding, found *report.Jobs) (clusters []*meteredCluster, err error) {
	programs := []string{thisProgram}
	if c.against != "" {
		programs = append(programs, otherProgram)
	}
	for number, program := range programs {
		s, startErr := c.start(ctx, program, size, number)
		if startErr != nil {
			return nil, startErr
		}
		defer func() { err = errors.Join(err, s.Stop()) }()
		s.holding = held
		m := &meteredCluster{store: s, turn: c.duration, found: found, costs: map[string][]float64{}}
		if err := m.prepare(ctx); err != nil {
			return nil, err
		}
		clusters = append(clusters, m)
	}
	order := slices.Clone(clusters)
	for _, part := range scaleParts {
		for run := 0; run < c.runs && c.has(part); run++ {
			for _, m := range order {
				cost, err := m.takeTurn(ctx, part)
				if err != nil {
					return nil, fmt.Errorf("%s: %s: %w", part, m.name, err)
				}
				m.costs[part] = append(m.costs[part], cost)
			}
			slices.Reverse(order)
		}
	}
	return clusters, nil
}

// start starts one of the clusters that run side by side. Each has its own number, which selects its ports.
func (c *scaleCommand) start(ctx context.Context, program string, size clusterSize, number int) (*store, error) {
	o := c.storeOptions
	o.nodes.Nodes = size.nodes
	o.nodes.Port += number * scalePorts
	o.nodes.Settings = local.Settings{"cluster": {fmt.Sprint("shards: ", size.shards), `split_at: "off"`}}.With(o.nodes.Settings)
	s, err := o.startCluster(ctx, program, 0)
	if err != nil {
		return nil, err
	}
	s.name = fmt.Sprintf("%s %d:%d", program, size.nodes, size.shards)
	return s, nil
}
