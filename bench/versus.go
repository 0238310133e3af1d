package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"runtime"
	"slices"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/internal/versus"
	"headcount/bench/local"
)

// versusCommand compares each command with plain SQL, and each read with Redis: see package versus.
type versusCommand struct {
	versus.Options
	only string
}

func (c *versusCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.Nodes)
	flags.IntVar(&c.Members, "members", 1_000_000, "`members` of the large list, from which all other sizes follow")
	flags.IntVar(&c.Runs, "runs", 3, "runs, of which the medians are shown")
	flags.Uint64Var(&c.Seed, "seed", 0, "draws the same IDs again; 0: new ones")
	flags.DurationVar(&c.Duration, "duration", 3*time.Second, "`time` of a turn of reads")
	flags.StringVar(&c.only, "only", "", "the one `part` to measure: commands or reads")
	flags.TextVar(&c.Names, "commands", regexp.MustCompile(""), "run only the commands whose names match this `regexp`; most need the first two, which fill the table")
	flags.StringVar(&c.Against, "against", "", "another headcount `program`: compares only the latency of writes beside each command")
	flags.Float64Var(&c.Rate, "rate", 2000, "single `writes` per second, with --against")
}

func (c *versusCommand) validate() error {
	c.Seed = cmp.Or(c.Seed, rand.Uint64())
	switch {
	case c.only != "" && c.only != "commands" && c.only != "reads":
		return fmt.Errorf("--only is %q: give commands or reads", c.only)
	case c.only != "" && c.Against != "":
		return errors.New("give --only or --against, not both")
	case !slices.ContainsFunc(versus.CommandNames(), c.Names.MatchString):
		return fmt.Errorf("--commands matches none of %q", versus.CommandNames())
	case c.only != "reads" && peers.PostgresMissing() != "":
		return fmt.Errorf("install %s", peers.PostgresMissing())
	case c.measuresReads() && peers.RedisMissing() != "":
		return fmt.Errorf("install %s, or give --only commands", peers.RedisMissing())
	}
	return errors.Join(within("members", c.Members, 10_000, heldMax), within("runs", c.Runs, 1, runsMax),
		within("duration", c.Duration, durationMin, drive.DurationMax), within("rate", c.Rate, 1, rateMax))
}

func (c *versusCommand) measuresReads() bool { return c.only != "commands" && c.Against == "" }

func (c *versusCommand) starts() *local.Options { return &c.Nodes }

func (c *versusCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	c.Progress = errs
	var parts []func(context.Context, versus.Options) (*versus.Table, error)
	if c.Against != "" {
		parts = append(parts, versus.Beside)
	} else if c.only != "reads" {
		parts = append(parts, versus.Commands)
	}
	if c.measuresReads() {
		parts = append(parts, versus.Reads)
	}
	found := &versus.Report{About: fmt.Sprintf("versus: %s members, medians of %d runs, seed %d, %d processors", report.Grouped(float64(c.Members)), c.Runs, c.Seed, runtime.NumCPU())}
	for _, measure := range parts {
		table, err := measure(ctx, c.Options)
		if err != nil {
			return nil, err
		}
		found.Tables = append(found.Tables, table)
	}
	return found, nil
}
