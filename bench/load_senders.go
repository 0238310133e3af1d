package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
)

// seriesOptions have load drive one cluster with more and more senders of bulk requests.
type seriesOptions struct {
	senders []int // of each step; none: there is no series
	form    string
	through string
}

func (o *seriesOptions) define(flags *flag.FlagSet) {
	flags.Func("senders", "`numbers` of senders, like 4,16,320: with --bulk, measure each in turn for --duration, in place of --connections", func(text string) error {
		for word := range strings.SplitSeq(text, ",") {
			senders, err := strconv.Atoi(word)
			if err = errors.Join(err, within("senders", senders, 1, connectionsMax)); err != nil {
				return err
			}
			o.senders = append(o.senders, senders)
		}
		return nil
	})
	flags.StringVar(&o.form, "body", string(drive.NDJSON), "with --senders: the `form` of the requests: ndjson, array, gzip, zstd or strict")
	flags.StringVar(&o.through, "through", "all", "with --senders: the `nodes` that get the requests: all, or the leader or a follower of the first shard")
}

func (c *loadCommand) validateSeries() error {
	switch o := c.series; {
	case !slices.Contains(drive.Forms, drive.Form(o.form)):
		return fmt.Errorf("--body: there is no %q: give ndjson, array, gzip, zstd or strict", o.form)
	case !slices.Contains([]string{"all", "leader", "follower"}, o.through):
		return fmt.Errorf("--through: there is no %q: give all, leader or follower", o.through)
	case len(c.contenders()) > 1 || c.cluster.urls != "" || c.load.Counts || c.load.Reads > 0 || c.load.Ordered || c.rate > 0 || c.runs > 1:
		return errors.New("--senders writes to one cluster that it starts: leave out --url, --runs, --rate, --order, the reads and the comparisons")
	}
	single := c.load
	single.Bulk = 0
	err := validateWorkload(&single, 1)
	c.load.Seed = single.Seed
	return errors.Join(err,
		within("bulk", c.load.Bulk, 1, seriesBulkMax), within("nodes", c.cluster.nodes.Nodes, 2, local.NodesMax),
		within("duration", c.duration, durationMin, drive.DurationMax), within("beside", c.beside, 0, rateMax),
	)
}

// seriesBulkMax is above what fits into a body of the default limit.
const seriesBulkMax = 1_000_000

// runSeries is run for --senders.
func (c *loadCommand) runSeries(ctx context.Context, errs io.Writer) (_ report.Report, err error) {
	service, addresses, err := c.cluster.start(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, service.Stop()) }()
	if addresses, err = c.seriesAddresses(ctx, service, addresses); err != nil {
		return nil, err
	}
	single, bodies := c.load, drive.NewBodies(c.load, drive.Form(c.series.form))
	single.Bulk = 0
	bulk := *service
	bulk.Open, service.Open = bodies.Open(addresses), drive.OpenHTTP(addresses)

	// Each body is written once beforehand, so that all steps do the same work.
	each := single
	each.Bulk = 1
	if _, err := drive.Fill(ctx, &bulk, each, bodies.Len()); err != nil {
		return nil, fmt.Errorf("filling the cluster: %w", err)
	}
	found := &seriesReport{About: fmt.Sprintf("%s records a request as %s, through %s, %d processors, seed %d",
		report.Grouped(float64(c.load.Bulk)), c.series.form, c.series.through, runtime.NumCPU(), c.load.Seed)}
	for _, senders := range c.series.senders {
		fmt.Fprintf(errs, "%d senders\n", senders)
		step, err := c.seriesStep(ctx, &bulk, service, single, senders)
		if err != nil {
			return nil, err
		}
		found.Steps = append(found.Steps, step)
	}
	return found, nil
}

// seriesAddresses returns the addresses that --through selects. The addresses are in the order of the nodes' numbers.
func (c *loadCommand) seriesAddresses(ctx context.Context, service *drive.Service, addresses []string) ([]string, error) {
	if c.series.through == "all" {
		return addresses, nil
	}
	now, err := askLeaders(ctx, service.As, addresses)
	if err != nil {
		return nil, err
	}
	first := now.shards[0].Voters // the first is the preferred leader, which leads a cluster at rest
	if len(first) < 2 {
		return nil, fmt.Errorf("the first shard has the voters %v", first)
	}
	id := map[string]string{"leader": first[0], "follower": first[1]}[c.series.through]
	number, err := strconv.Atoi(strings.TrimPrefix(id, "n"))
	if err != nil {
		return nil, err
	}
	return addresses[number-1 : number], nil
}

// seriesStep measures until the last request that was sent within the duration is answered.
func (c *loadCommand) seriesStep(ctx context.Context, bulk, beside *drive.Service, single drive.Workload, senders int) (step seriesStep, err error) {
	workers, err := drive.OpenWorkers(ctx, bulk, single, senders, c.duration)
	if err != nil {
		return step, err
	}
	defer workers.Close()
	if c.beside > 0 {
		end, err := c.writeBeside(ctx, beside, single)
		if err != nil {
			return step, err
		}
		defer func() { step.Beside = new(end()) }()
	}
	workers.Run(ctx, drive.NewPace(0, c.duration))
	step.Senders = senders
	step.Bulk, _ = workers.Figures()
	for _, pid := range bulk.Pids[:c.cluster.nodes.Nodes] {
		step.PeakMebibytes = max(step.PeakMebibytes, local.PeakMemory(pid)>>20)
	}
	return step, ctx.Err()
}

// seriesReport is the steps of a series, in their order.
type seriesReport struct {
	About string       `json:"about"`
	Steps []seriesStep `json:"steps"`
}

type seriesStep struct {
	Senders       int            `json:"senders"`
	Bulk          drive.Figures  `json:"bulk"`
	Beside        *drive.Figures `json:"beside,omitempty"` // the single writes
	PeakMebibytes int64          `json:"peakMebibytes"`    // that any node has had resident, up to the end of the step
}

func (r *seriesReport) Failure() string {
	for _, s := range r.Steps {
		if !s.Bulk.Good() || s.Beside != nil && s.Beside.Failed() > 0 {
			return fmt.Sprintf("with %d senders, a single write has failed, or bulk requests have in a way that the API does not promise", s.Senders)
		}
	}
	return ""
}

// Print writes a row for each step.
func (r *seriesReport) Print(out io.Writer) {
	fmt.Fprintln(out, r.About)
	peak := 0.0
	for _, s := range r.Steps {
		peak = max(peak, s.Bulk.WritesPerSecond)
	}
	rows := [][]string{{"senders", "records/s", "of the peak", "200", "503", "504", "max ms", "single p99 ms", "singles failed", "MiB/node"}}
	for _, s := range r.Steps {
		row := []string{strconv.Itoa(s.Senders), report.Grouped(s.Bulk.WritesPerSecond), report.Hundredths(s.Bulk.WritesPerSecond / peak)}
		for _, status := range []string{"200", "503", "504"} {
			row = append(row, report.Grouped(float64(s.Bulk.Replies[status])))
		}
		p99, failed := "-", "-"
		if s.Beside != nil {
			p99, failed = report.Grouped(s.Beside.Latency.P99), report.Grouped(float64(s.Beside.Failed()))
		}
		rows = append(rows, append(row, report.Grouped(s.Bulk.Latency.Max), p99, failed, report.Grouped(float64(s.PeakMebibytes))))
	}
	report.PrintTable(out, rows)
	for _, s := range r.Steps {
		report.PrintTrouble(out, fmt.Sprint(s.Senders, " senders"), s.Bulk)
		if s.Beside != nil {
			report.PrintTrouble(out, fmt.Sprint("beside ", s.Senders, " senders"), *s.Beside)
		}
	}
}
