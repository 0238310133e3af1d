package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"runtime"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/tools/dial"
)

// loadCommand measures a cluster, beside handlers that do nothing or by turns with another.
type loadCommand struct {
	cluster      clusterOptions
	against      local.Options // what differs in the second cluster of a comparison
	againstOrder bool          // or only that its records have an order
	fill         int           // memberships that are written first
	idle         time.Duration // for which the cluster is measured at rest; 0: it is not
	load         drive.Workload
	connections  int           // in all, spread over the nodes
	duration     time.Duration // of each run
	rate         float64       // requests/s of all connections; 0: a closed loop
	beside       float64       // single POSTs/s to the cluster during the reads or the series of --senders; 0: none
	runs         int
	alone        bool // without the handlers that do nothing
	htmlPath     string
	series       seriesOptions
}

func (c *loadCommand) define(flags *flag.FlagSet) {
	c.cluster.define(flags)
	c.series.define(flags)
	defineWorkload(flags, &c.load, 1_000_000)
	flags.StringVar(&c.against.Program, "against", "", "another headcount `program`: each run measures a cluster of --headcount and one of this, one after the other")
	flags.StringVar(&c.against.Secure, "secure", "", "`locks`: each run measures a cluster without any, and one with tokens, or with tls on all ports as well, each beside a handler that does nothing")
	flags.IntVar(&c.cluster.nodes.Nodes, "nodes", local.Nodes, "nodes of the cluster that is started")
	flags.IntVar(&c.against.Nodes, "against-nodes", 0, "each run also measures a cluster of so many `nodes`, with connections in proportion")
	flags.Var(&c.against.Settings, "against-set", "each run also measures a cluster in which this `key` differs, like cluster.shards=16; may be repeated")
	flags.BoolVar(&c.load.Ordered, "order", false, "send the records with order_by")
	flags.BoolVar(&c.againstOrder, "against-order", false, "each run also measures a cluster whose records are sent with order_by")
	flags.IntVar(&c.fill, "fill", 0, "`memberships` that are written before anything is measured, in whole thousands")
	flags.DurationVar(&c.idle, "idle", 0, "before the load, let the cluster settle for so `long`, then measure its processor time for as long again, and its memory")
	flags.IntVar(&c.connections, "connections", 256, "connections in all, spread over the nodes")
	flags.DurationVar(&c.duration, "duration", 10*time.Second, "how long the cluster is driven in each run; the baseline takes about as long again")
	flags.BoolVar(&c.load.Counts, "counts", false, "read the counts of all segments instead of writing; the handler that does nothing sends as many bytes")
	flags.Float64Var(&c.rate, "rate", 0, "`requests` per second, due at fixed instants from which their latency counts; 0: each connection sends its next request after the last reply")
	flags.Float64Var(&c.beside, "beside", 0, "with --counts or --senders: single `writes` per second to the cluster all the while, also while the handler that does nothing is driven")
	flags.Float64Var(&c.load.Reads, "reads", 0, "`fraction` of the requests, from 0 to 1, that read the count of one segment instead of writing")
	flags.IntVar(&c.runs, "runs", 1, "how often to measure")
	flags.StringVar(&c.htmlPath, "html", "", "write a page with the figures over time to this `file` too")
	flags.BoolVar(&c.alone, "no-baseline", false, "do not measure the handler that does nothing")
}

func (c *loadCommand) validate() error {
	if c.series.senders != nil {
		return c.validateSeries()
	}
	c.alone = c.alone || c.againstOrder || c.against.Program != "" || c.against.Secure == "tokens" || c.reshapes()
	if c.cluster.urls != "" {
		c.load.Prefix = "bench-" // so that nobody else's segments are removed
	}
	switch {
	case c.against.Program != "" && c.cluster.urls != "":
		return errors.New("--against compares clusters that are started: leave out --url")
	case c.against.Secure != "" && (c.against.Secure != "tokens" && c.against.Secure != "tls" || c.against.Program != "" || c.cluster.urls != ""):
		return errors.New("--secure is tokens or tls, and goes without --against and --url")
	case c.cluster.urls != "" && (c.reshapes() || c.idle > 0 || c.fill > 0 || c.cluster.nodes.Nodes != local.Nodes):
		return errors.New("--nodes, --against-nodes, --against-set, --fill and --idle are for clusters that are started: leave out --url")
	case c.againstOrder && (c.load.Ordered || c.against.Program != "" || c.against.Secure != ""):
		return errors.New("--against-order goes without --order, --against and --secure")
	case c.series.form != string(drive.NDJSON) || c.series.through != "all":
		return errors.New("--body and --through go with --senders")
	case c.beside > 0 && !c.load.Counts:
		return errors.New("--beside writes while --counts reads: give both of them")
	case c.load.Counts && (c.load.Reads > 0 || c.load.Bulk > 0):
		return errors.New("--counts reads nothing else, and writes nothing: leave out --reads and --bulk")
	}
	if err := errors.Join(within("nodes", c.cluster.nodes.Nodes, 1, local.NodesMax), within("against-nodes", c.against.Nodes, 0, local.NodesMax)); err != nil {
		return err
	}
	most := max(c.connections, c.connections*c.against.Nodes/c.cluster.nodes.Nodes)
	return errors.Join(
		within("fill", c.fill, 0, drive.UsersMax), within("idle", c.idle, 0, drive.DurationMax),
		c.cluster.validate(most), validateWorkload(&c.load, most),
		within("duration", c.duration, durationMin, drive.DurationMax), within("runs", c.runs, 1, runsMax),
		within("rate", c.rate, 0, rateMax), within("beside", c.beside, 0, rateMax), within("reads", c.load.Reads, 0, 0.99),
	)
}

func (c *loadCommand) starts() *local.Options { return c.cluster.starts() }

func (c *loadCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	if c.series.senders != nil {
		return c.runSeries(ctx, errs)
	}
	if !c.load.Counts || c.beside > 0 {
		defer c.cluster.tidy(ctx, c.load, errs)
	}
	found := &loadReport{About: c.about(), Elections: map[string][]uint64{}, compared: [2]string{"cluster", "empty"}}
	all := c.contenders()
	if len(all) > 1 {
		first, second := emptyName(all[0].nodes), emptyName(all[1].nodes)
		found.compared = [2]string{all[1].name, all[0].name}
		found.besides = [][2]string{{second, first}, {all[0].name, first}, {all[1].name, second}}
	}
	for number := range c.runs {
		for i := range all {
			if number%2 == 1 { // or a machine that gets slower or faster would favour one of two
				i = len(all) - 1 - i
			}
			fmt.Fprintf(errs, "run %d of %d: %s\n", number+1, c.runs, all[i].name)
			c.cluster.nodes, c.connections, c.load.Ordered = all[i].nodes, all[i].connections, all[i].ordered
			if err := c.measure(ctx, all[i].name, number, found); err != nil {
				return nil, err
			}
		}
	}
	if c.htmlPath != "" {
		return found, found.page.Write(c.htmlPath, found)
	}
	return found, nil
}

// about says what is measured.
func (c *loadCommand) about() string {
	kind := "single POSTs"
	switch {
	case c.load.Counts:
		kind = "GET /segments/count"
	case c.load.Bulk > 0:
		kind = fmt.Sprintf("%d records a request", c.load.Bulk)
	}
	if c.load.Reads > 0 {
		kind += fmt.Sprintf(", %g of them GET /segments/{title}/count", c.load.Reads)
	}
	if c.rate > 0 {
		kind += fmt.Sprintf(", %s requests/s due", report.Grouped(c.rate))
	}
	return fmt.Sprintf("%d connections, %s, %s users, %d segments, %d processors, seed %d",
		c.connections, kind, report.Grouped(float64(c.load.Users)), c.load.Segments, runtime.NumCPU(), c.load.Seed)
}

// measure is one run.
func (c *loadCommand) measure(ctx context.Context, name string, number int, found *loadReport) (err error) {
	service, addresses, err := c.cluster.start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, service.Stop()) }()
	load := c.load
	if err := load.SendAs(service.As); err != nil {
		return err
	}
	load.Seed += uint64(number) // or a cluster that stays would get the same again
	cluster, empty := &side{name: name, service: service}, (*side)(nil)
	if cluster.idle, err = c.prepare(ctx, service, load); err != nil {
		return err
	}
	if !c.alone {
		replyBytes, err := replyBytes(addresses[0], load)
		if err != nil {
			return err
		}
		var as dial.Credentials
		if c.cluster.nodes.Secure == "tls" {
			as = service.As
		}
		handlers, err := peers.StartEmpty(ctx, as, c.cluster.nodes.Port, len(addresses), replyBytes, "")
		if err != nil {
			return fmt.Errorf("the handler that does nothing: %w", err)
		}
		defer func() { err = errors.Join(err, handlers.Stop()) }()
		empty = &side{name: emptyName(c.cluster.nodes), service: handlers}
	}
	if c.beside > 0 {
		end, err := c.writeBeside(ctx, service, load)
		if err != nil {
			return err
		}
		defer func() { found.Results.Add("beside", end()) }()
	}
	var before leaders
	if c.cluster.urls == "" {
		if before, err = askLeaders(ctx, service.As, addresses); err != nil {
			return err
		}
	}
	if err := c.takeTurns(ctx, load, cluster, empty); err != nil {
		return err
	}
	if c.cluster.urls == "" {
		after, err := askLeaders(ctx, service.As, addresses)
		if err != nil {
			return err
		}
		found.Elections[name] = append(found.Elections[name], after.electionsSince(before))
	}
	found.addRun(fmt.Sprintf("run %d, %s", number+1, name), cluster, empty)
	return nil
}

// emptyName is what the handler that does nothing is called beside a cluster.
func emptyName(beside local.Options) string {
	if beside.Secure == "tls" {
		return "empty, tls"
	}
	return "empty"
}

// prepare writes what the cluster is to have before the load, and measures it at rest.
func (c *loadCommand) prepare(ctx context.Context, cluster *drive.Service, load drive.Workload) (drive.Rest, error) {
	memberships := c.fill
	if load.Counts && c.cluster.urls == "" {
		memberships = cmp.Or(memberships, load.Users)
	}
	load.Bulk, load.Reads, load.Ordered, load.Users = 1000, 0, false, max(load.Users, memberships)
	if _, err := drive.Fill(ctx, cluster, load, memberships); err != nil {
		return drive.Rest{}, fmt.Errorf("filling the cluster: %w", err)
	}
	if c.idle == 0 {
		return drive.Rest{}, nil
	}
	return drive.MeasureRest(ctx, cluster, c.cluster.nodes.Nodes, c.idle)
}
