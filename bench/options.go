package main

import (
	"cmp"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"headcount/bench/local"
	"headcount/internal/population"
	"headcount/tools"
)

// The bounds of the options.
const (
	connectionsMax = 16_384
	durationMin    = 100 * time.Millisecond
	durationMax    = time.Hour
	segmentsMax    = 10_000
	usersMax       = 1_000_000_000
	bulkMax        = 10_000
	runsMax        = 100
	rateMax        = 10_000_000 // requests/s

	// Records of all connections together: each holds its request in memory.
	recordsMax = 10_000_000
)

// workload is what requests have in them.
type workload struct {
	segments int
	users    int
	bulk     int     // records of a request; 0: single POSTs
	counts   bool    // GET /segments/count instead of writes
	reads    float64 // share of the requests that read the count of one segment
	prefix   string  // of all names
	seed     uint64  // of what is drawn; the same seed sends the same memberships
	inOrder  bool    // users are not drawn: each comes once

	defaultLifetime bool // a cluster is sent no expiries

	people *population.Population // whose IDs and titles are used; nil: numbers behind the prefix
	source func() membership      // what all workers send in place of what they draw; nil: nothing

	as  tools.Credentials
	tls *tls.Config // made of them
}

// sendAs has the requests sent with credentials.
func (w *workload) sendAs(as tools.Credentials) (err error) {
	w.as = as
	w.tls, err = as.TLS()
	return err
}

// define adds the flags that say what is written.
func (w *workload) define(flags *flag.FlagSet, users int) {
	flags.IntVar(&w.segments, "segments", 300, "segments, drawn by Zipf's law")
	flags.IntVar(&w.users, "users", users, "users, drawn uniformly")
	flags.IntVar(&w.bulk, "bulk", 0, "`records` of a request as application/x-ndjson; 0: single POSTs")
	flags.Uint64Var(&w.seed, "seed", 0, "draws the same memberships again; 0: new ones")
}

func (w *workload) validate(connections int) error {
	for w.seed == 0 {
		w.seed = rand.Uint64()
	}
	if records := connections * w.bulk; records > recordsMax {
		return fmt.Errorf("--connections times --bulk is %d records in memory: give at most %d", records, recordsMax)
	}
	return errors.Join(within("segments", w.segments, 1, segmentsMax), within("users", w.users, 1, usersMax), within("bulk", w.bulk, 0, bulkMax))
}

// records of one request.
func (w *workload) records() int { return max(1, w.bulk) }

// appendID appends the ID of a membership's user.
func (w *workload) appendID(to []byte, m membership) []byte {
	if w.people != nil {
		return population.AppendID(to, int(m.user))
	}
	return strconv.AppendUint(append(append(to, w.prefix...), 'u'), uint64(m.user), 10)
}

// appendTitle appends the title of a membership's segment.
func (w *workload) appendTitle(to []byte, m membership) []byte {
	if w.people != nil {
		return append(to, w.people.Titles[m.segment]...)
	}
	return strconv.AppendUint(append(append(to, w.prefix...), 's'), uint64(m.segment), 10)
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

// addressOf returns host:port of a base URL, behind https:// if it has that.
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
	return within("scale", scale, 0.0001, 2)
}
