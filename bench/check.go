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
	load        workload
	connections int
	duration    time.Duration
	rate        float64
	dsn         string // of PostgreSQL; "": it is not looked at
	lookups     int    // users
	patience    time.Duration
}

func (c *checkCommand) define(flags *flag.FlagSet) {
	c.cluster.define(flags)
	c.load.define(flags, 100_000)
	flags.IntVar(&c.connections, "connections", 64, "connections in all, spread over the nodes; one whose node fails goes on to the next")
	flags.DurationVar(&c.duration, "duration", 10*time.Second, "how long to write")
	flags.Float64Var(&c.rate, "rate", 0, "`requests` per second, due at fixed instants; 0: each connection sends its next request after the last reply")
	flags.StringVar(&c.dsn, "dsn", "", "`URL` of the PostgreSQL that the cluster at --url writes to; it is not looked at if none is given")
	flags.IntVar(&c.lookups, "lookups", 1000, "users that are looked up")
	flags.DurationVar(&c.patience, "patience", time.Minute, "how long the cluster may take to answer again, and PostgreSQL to have everything")
}

func (c *checkCommand) validate() error {
	// So that nobody else's memberships are among them, nor those of another run.
	c.load.prefix = "check-" + strconv.FormatUint(rand.Uint64(), 36) + "-"
	return errors.Join(
		c.cluster.validate(c.connections), c.load.validate(c.connections), within("rate", c.rate, 0, rateMax),
		within("duration", c.duration, durationMin, checkDurationMax), within("lookups", c.lookups, 0, lookupsMax),
		within("patience", c.patience, 0, patienceMax),
	)
}

func (c *checkCommand) starts() *local.Options { return c.cluster.starts() }

func (c *checkCommand) run(ctx context.Context, errs io.Writer) (_ report, err error) {
	cluster, addresses, err := c.cluster.start(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.stop()) }()
	if err := c.load.sendAs(cluster.as); err != nil {
		return nil, err
	}
	defer c.cluster.tidy(ctx, c.load, errs)
	c.dsn = cmp.Or(c.dsn, cluster.postgres)
	fmt.Fprintf(errs, "writing for %s; all names begin with %q\n", c.duration, c.load.prefix)
	found := &checkReport{Prefix: c.load.prefix, Seed: c.load.seed}
	owed := ledger{all: map[key]owed{}}
	if found.Load, err = c.write(ctx, addresses, &owed); err != nil {
		return nil, err
	}
	found.Memberships = len(owed.all)
	a, err := newAuditor(c, addresses, owed.all)
	if err != nil {
		return nil, err
	}
	defer a.close()
	found.Verdicts, err = a.run(ctx)
	return found, err
}

// write writes, and notes what the cluster owes for it.
func (c *checkCommand) write(ctx context.Context, addresses []string, owed *ledger) (f figures, err error) {
	cluster := &service{open: func(_ context.Context, number int, w workload) (sender, error) {
		r := &recorder{addresses: addresses, node: number, connection: newConnection(addresses[number%len(addresses)], w, replyTimeout), owed: owed}
		return r, r.ready()
	}}
	w, err := openWorkers(ctx, cluster, c.load, c.connections, c.duration)
	if err != nil {
		return f, err
	}
	defer w.close()
	p := newPace(c.rate, c.duration)
	p.most = uint64(max(1, checkRecordsMax/c.load.records()))
	w.run(ctx, p)
	if ctx.Err() != nil {
		return f, errors.New("interrupted while it wrote: nothing is compared")
	}
	f, _ = w.figures()
	return f, nil
}

// recorder sends each request once, and notes what became of it.
type recorder struct {
	*connection
	addresses []string
	node      int // the address at it modulo their number is connected to
	owed      *ledger
}

// send goes on to the next node after anything but an acknowledgement.
func (r *recorder) send(batch []membership, due time.Time, t *tally) time.Duration {
	outcome, pause := r.write(batch, due, t)
	r.owed.add(batch, outcome)
	if outcome != acknowledged {
		r.close()
		r.node++
		r.connection = newConnection(r.addresses[r.node%len(r.addresses)], r.load, replyTimeout)
	}
	return pause
}
