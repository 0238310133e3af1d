package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"time"

	"headcount/bench/internal/audit"
	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
)

const (
	checkDurationMax = 30 * time.Minute // within which nothing expires that is written
	checkRecordsMax  = 20_000_000       // each takes 16 bytes
	patienceMax      = time.Hour
	lookupsMax       = 1_000_000
)

// checkCommand writes, and then compares what the cluster and PostgreSQL have with what was
// acknowledged.
type checkCommand struct {
	cluster     clusterOptions
	load        drive.Workload
	connections int
	duration    time.Duration
	rate        float64
	dsn         string // of PostgreSQL; "": it is not looked at
	lookups     int    // users
	patience    time.Duration
}

func (c *checkCommand) define(flags *flag.FlagSet) {
	c.cluster.define(flags)
	defineWorkload(flags, &c.load, 100_000)
	flags.IntVar(&c.connections, "connections", 64, "connections in all, spread over the nodes; one whose node fails goes on to the next")
	flags.DurationVar(&c.duration, "duration", 10*time.Second, "how long to write")
	flags.Float64Var(&c.rate, "rate", 0, "`requests` per second, due at fixed instants; 0: each connection sends its next request after the last reply")
	flags.StringVar(&c.dsn, "dsn", "", "`URL` of the PostgreSQL that the cluster at --url writes to; it is not looked at if none is given")
	flags.IntVar(&c.lookups, "lookups", 1000, "users that are looked up")
	flags.DurationVar(&c.patience, "patience", time.Minute, "how long the cluster may take to answer again, and PostgreSQL to have everything")
}

func (c *checkCommand) validate() error {
	// So that nobody else's memberships are among them, nor those of another run.
	c.load.Prefix = "check-" + strconv.FormatUint(rand.Uint64(), 36) + "-"
	return errors.Join(
		c.cluster.validate(c.connections), validateWorkload(&c.load, c.connections), within("rate", c.rate, 0, rateMax),
		within("duration", c.duration, durationMin, checkDurationMax), within("lookups", c.lookups, 0, lookupsMax),
		within("patience", c.patience, 0, patienceMax),
	)
}

func (c *checkCommand) starts() *local.Options { return c.cluster.starts() }

func (c *checkCommand) run(ctx context.Context, errs io.Writer) (_ report.Report, err error) {
	cluster, addresses, err := c.cluster.start(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	if err := c.load.SendAs(cluster.As); err != nil {
		return nil, err
	}
	defer c.cluster.tidy(ctx, c.load, errs)
	c.dsn = cmp.Or(c.dsn, cluster.Postgres)
	fmt.Fprintf(errs, "writing for %s; all names begin with %q\n", c.duration, c.load.Prefix)
	found := &checkReport{Prefix: c.load.Prefix, Seed: c.load.Seed}
	owed := audit.NewLedger()
	if found.Load, err = c.write(ctx, addresses, owed); err != nil {
		return nil, err
	}
	found.Memberships = owed.Len()
	found.Verdicts, err = audit.Run(ctx, owed, audit.Options{Addresses: addresses, Load: c.load, DSN: c.dsn, Lookups: c.lookups, Patience: c.patience})
	return found, err
}

// write writes, and notes what the cluster owes for it.
func (c *checkCommand) write(ctx context.Context, addresses []string, owed *audit.Ledger) (f drive.Figures, err error) {
	w, err := drive.OpenWorkers(ctx, &drive.Service{Open: owed.Opener(addresses)}, c.load, c.connections, c.duration)
	if err != nil {
		return f, err
	}
	defer w.Close()
	p := drive.NewPace(c.rate, c.duration)
	p.Most = uint64(max(1, checkRecordsMax/c.load.Records()))
	w.Run(ctx, p)
	if ctx.Err() != nil {
		return f, errors.New("interrupted while it wrote: nothing is compared")
	}
	f, _ = w.Figures()
	return f, nil
}

// checkReport is what a check came to.
type checkReport struct {
	Seed        uint64          `json:"seed,string"`
	Prefix      string          `json:"prefix"` // of all names
	Load        drive.Figures   `json:"load"`
	Memberships int             `json:"memberships"` // that were acknowledged, or may have been applied
	Verdicts    []audit.Verdict `json:"verdicts"`
}

// Failure does not mind writes that were refused or left open: they are what is reckoned with.
func (r *checkReport) Failure() string {
	for _, v := range r.Verdicts {
		if v.Wrong > 0 {
			return "the cluster does not have what it acknowledged"
		}
	}
	if r.Load.Acknowledged == 0 {
		return "nothing was acknowledged"
	}
	return ""
}

// Print writes what a person reads.
func (r *checkReport) Print(out io.Writer) {
	fmt.Fprintf(out, "%s writes acknowledged, %s memberships, seed %d\n", report.Grouped(float64(r.Load.Acknowledged)), report.Grouped(float64(r.Memberships)), r.Seed)
	report.PrintTable(out, [][]string{report.Heading(""), report.Measured{Name: "writes", Runs: []drive.Figures{r.Load}}.Row()})
	report.PrintTrouble(out, "writes", r.Load)
	fmt.Fprintln(out)
	for _, v := range r.Verdicts {
		fmt.Fprintf(out, "%s: %s compared, %d wrong\n", v.What, report.Grouped(float64(v.Compared)), v.Wrong)
		for _, example := range v.Examples {
			fmt.Fprintln(out, "  "+example)
		}
	}
}
