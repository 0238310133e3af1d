package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"strings"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
	"headcount/client"
	"headcount/tools/dial"
)

// The bounds of the options.
const (
	connectionsMax = 16_384
	durationMin    = 100 * time.Millisecond
	segmentsMax    = 10_000
	bulkMax        = 10_000
	runsMax        = 100
	rateMax        = 10_000_000 // requests/s

	// Records of all connections together: each holds its request in memory.
	recordsMax = 10_000_000
)

// defineWorkload adds the flags that say what is written.
func defineWorkload(flags *flag.FlagSet, w *drive.Workload, users int) {
	flags.IntVar(&w.Segments, "segments", 300, "segments, drawn by Zipf's law")
	flags.IntVar(&w.Users, "users", users, "users, drawn uniformly")
	flags.IntVar(&w.Bulk, "bulk", 0, "`records` of a request as application/x-ndjson; 0: single POSTs")
	flags.Uint64Var(&w.Seed, "seed", 0, "draws the same memberships again; 0: new ones")
}

func validateWorkload(w *drive.Workload, connections int) error {
	for w.Seed == 0 {
		w.Seed = rand.Uint64()
	}
	if records := connections * w.Bulk; records > recordsMax {
		return fmt.Errorf("--connections times --bulk is %d records in memory: give at most %d", records, recordsMax)
	}
	return errors.Join(within("segments", w.Segments, 1, segmentsMax), within("users", w.Users, 1, drive.UsersMax), within("bulk", w.Bulk, 0, bulkMax))
}

// within returns an error for a flag's value that is out of its bounds.
func within[N int | float64 | time.Duration](flag string, value, least, most N) error {
	if value >= least && value <= most { // false for NaN
		return nil
	}
	return fmt.Errorf("--%s is %v: give %v to %v", flag, value, least, most)
}

// defineNodes adds the flags of commands that start clusters.
func defineNodes(flags *flag.FlagSet, o *local.Options) {
	flags.StringVar(&o.Program, "headcount", "", "the `program`; it is built from this module if none is given")
	flags.IntVar(&o.Port, "port", 8100, "the first node's HTTP `port`; those above it are used too, up to 50")
	flags.StringVar(&o.Dir, "data", ".", "`directory` on a real disk, for data that goes again")
	flags.Var(&o.Settings, "set", "a `key` of cluster.yml and its value, like raft.snapshot_bytes=2MiB; may be repeated")
}

// definePostgres adds the flag of commands whose clusters may copy users.
func definePostgres(flags *flag.FlagSet, o *local.Options) {
	flags.StringVar(&o.Postgres, "postgres", "none", "`where` the cluster copies users to: none, auto (a private server, where its programs are installed) or a URL")
}

// clusterOptions are what a command drives: a cluster at URLs, or one that it starts.
type clusterOptions struct {
	urls      string
	addresses []string // host:port, as in the URLs; none: it is started
	keep      bool     // what was written to the cluster at the URLs
	nodes     local.Options
}

func (c *clusterOptions) define(flags *flag.FlagSet) {
	flags.StringVar(&c.urls, "url", "", "base `URLs` of the nodes, separated by commas, like http://127.0.0.1:8000; a cluster is started if none is given. $HEADCOUNT_TOKEN, $HEADCOUNT_CA and $HEADCOUNT_CERT are used")
	flags.BoolVar(&c.keep, "keep", false, "with --url: do not remove the segments that were written at the end")
	defineNodes(flags, &c.nodes)
	definePostgres(flags, &c.nodes)
}

// validate takes the addresses from the URLs. Each needs a connection.
func (c *clusterOptions) validate(connections int) error {
	if c.urls != "" {
		for base := range strings.SplitSeq(c.urls, ",") {
			address, err := addressOf(base)
			if err != nil {
				return err
			}
			c.addresses = append(c.addresses, address)
		}
	}
	return within("connections", connections, max(1, len(c.addresses)), connectionsMax)
}

func (c *clusterOptions) starts() *local.Options {
	if c.urls != "" {
		return nil
	}
	return &c.nodes
}

// addressOf returns host:port of a base URL, with the prefix https:// if the URL has that scheme.
func addressOf(base string) (string, error) {
	u, err := url.Parse(strings.TrimSpace(base))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", fmt.Errorf("--url: %q is no base URL: write it like http://127.0.0.1:8000", base)
	}
	if u.Scheme == "https" {
		return "https://" + net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")), nil
	}
	if u.Port() == "" {
		return net.JoinHostPort(u.Hostname(), "80"), nil
	}
	return u.Host, nil
}

// definePopulation adds the flags of commands that fill a cluster with one of the populations.
func definePopulation(flags *flag.FlagSet, name *string, scale *float64) {
	flags.StringVar(name, "population", "pair", "its `name`: pair, 95 million memberships in two segments, or wide, 100 million in 5,000")
	flags.Float64Var(scale, "scale", 1, "`factor` for the population's number of users")
}

func validatePopulation(name string, scale float64) error {
	if _, ok := populations[name]; !ok {
		return fmt.Errorf("--population: there is no %q: give pair or wide", name)
	}
	return within("scale", scale, 0.0001, 10)
}

// start returns the cluster at the URLs, or starts one.
func (c *clusterOptions) start(ctx context.Context) (s *drive.Service, addresses []string, err error) {
	if len(c.addresses) > 0 {
		return &drive.Service{As: dial.FromEnvironment(), Open: drive.OpenHTTP(c.addresses), Stop: func() error { return nil }}, c.addresses, nil
	}
	return drive.StartCluster(ctx, c.nodes)
}

// tidy removes the segments of a workload from a cluster that stays, also after an interruption. The
// measurement holds whether that works or not.
func (c *clusterOptions) tidy(ctx context.Context, w drive.Workload, errs io.Writer) {
	if c.urls == "" || c.keep {
		return
	}
	headcount, err := dial.FromEnvironment().Dial(c.urls, client.Options{RetriesMax: 3})
	if err == nil {
		defer headcount.Close()
	}
	for segment := 0; err == nil && segment < w.Segments; segment++ {
		_, err = headcount.Empty(context.WithoutCancel(ctx), fmt.Sprintf("%ss%d", w.Prefix, segment))
	}
	if err != nil {
		fmt.Fprintf(errs, "segments whose titles begin with %q may still exist: %v\n", w.Prefix, err)
	}
}
