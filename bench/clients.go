package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"

	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/client"
)

// clientSegments are the numbers of segments of the users who are looked up.
var clientSegments = []int{1, 5, 50}

// clientsCommand measures what the clients cost their own process.
type clientsCommand struct {
	nodes            local.Options
	source, against  string
	python           string
	runs             int
	lookups, records int
}

func (c *clientsCommand) define(flags *flag.FlagSet) {
	defineNodes(flags, &c.nodes)
	flags.StringVar(&c.source, "source", ".", "the `directory` of the checkout whose clients are measured")
	flags.StringVar(&c.against, "against", "", "the `directory` of another checkout, whose clients are measured in the same way")
	flags.StringVar(&c.python, "python", "/usr/bin/python3", "a Python `program` that has redis-py")
	flags.IntVar(&c.runs, "runs", 5, "turns of each measurement; the medians are printed")
	flags.IntVar(&c.lookups, "lookups", 10_000, "lookups in a turn")
	flags.IntVar(&c.records, "records", 500_000, "records in a writer's turn")
}

func (c *clientsCommand) validate() (err error) {
	if c.nodes.Secure != "" {
		return errors.New("the clients are measured without tokens and TLS, as Redis is: leave out --secure")
	}
	if c.source, err = filepath.Abs(c.source); err == nil && c.against != "" {
		c.against, err = filepath.Abs(c.against)
	}
	return errors.Join(err, within("runs", c.runs, 1, runsMax), within("lookups", c.lookups, 2, heldMax), within("records", c.records, 2, heldMax))
}

func (c *clientsCommand) starts() *local.Options { return &c.nodes }

func (c *clientsCommand) run(ctx context.Context, errs io.Writer) (_ report.Report, err error) {
	if missing := peers.RedisMissing(); missing != "" {
		return nil, fmt.Errorf("install %s", missing)
	}
	cluster, err := local.Start(ctx, c.nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	redis := peers.Redis{Port: c.nodes.Port + peers.EmptyPort, Dir: c.nodes.Dir}
	server, err := redis.Start(ctx, peers.AddToSegment)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()
	if err := fillForClients(ctx, cluster.URLs()[0], redis); err != nil {
		return nil, err
	}

	found := &clientsReport{About: fmt.Sprintf("%d turns, %d processors", c.runs, runtime.NumCPU()), Rows: c.rows(cluster.URLs()[0], redis)}
	for run := range c.runs {
		fmt.Fprintf(errs, "turn %d of %d\n", run+1, c.runs)
		for _, row := range found.Rows {
			for _, m := range []*clientMeasurement{row.Own, row.Redis, row.Against} {
				if err := c.measure(ctx, m); err != nil {
					return nil, fmt.Errorf("%s: %w", row.Name, err)
				}
			}
		}
	}
	return found, nil
}

// fillForClients gives the cluster and Redis the users in1, in5 and so on, who are in that many segments.
func fillForClients(ctx context.Context, url string, redis peers.Redis) error {
	var memberships []client.Membership
	for _, segments := range clientSegments {
		for segment := range segments {
			m := client.Membership{ID: fmt.Sprint("in", segments), Segment: fmt.Sprint("segment", segment)}
			memberships = append(memberships, m)
			if _, err := redis.Do(ctx, []string{"HSET", m.ID, m.Segment, "1800000000"}); err != nil {
				return err
			}
		}
	}
	headcount, err := client.New(client.Options{RetriesMax: 5}, url)
	if err != nil {
		return err
	}
	defer headcount.Close()
	written, err := headcount.PutAll(ctx, slices.Values(memberships))
	if err == nil {
		_, err = headcount.Counts(ctx, client.AtLeast(written.Version))
	}
	return err
}

func (c *clientsCommand) rows(url string, redis peers.Redis) (rows []clientsRow) {
	add := func(name string, own clientMeasurement) *clientsRow {
		own.source, own.url = c.source, url
		row := clientsRow{Name: own.language + ": " + name, Own: &own}
		if c.against != "" {
			other := own
			other.source = c.against
			row.Against = &other
		}
		rows = append(rows, row)
		return &rows[len(rows)-1]
	}
	for _, language := range []string{"Python", "Node.js"} {
		for _, segments := range clientSegments {
			row := add(fmt.Sprint("lookup of ", segments), clientMeasurement{language: language, job: "lookup", segments: segments, count: c.lookups})
			peer := *row.Own
			peer.job, peer.url = "hgetall", fmt.Sprint("redis://127.0.0.1:", redis.Port)
			row.Redis = &peer
		}
	}
	for _, language := range []string{"Python", "Node.js", "Go"} {
		add("writer", clientMeasurement{language: language, job: "writer", count: c.records})
		add("writer, each record ten times", clientMeasurement{language: language, job: "repeats", count: c.records})
	}
	return rows
}

// measure adds a turn to a measurement, unless that is nil.
func (c *clientsCommand) measure(ctx context.Context, m *clientMeasurement) error {
	if m == nil {
		return nil
	}
	programs, examples := filepath.Join(c.source, "bench", "clients"), filepath.Join(m.source, "examples")
	line := map[string][]string{
		"Python":  {c.python, "-B", filepath.Join(programs, "measure.py")},
		"Node.js": {"node", filepath.Join(programs, "measure.mjs")},
		"Go":      {"go", "run", filepath.Join(programs, "main.go")},
	}[m.language]
	command := exec.CommandContext(ctx, line[0], append(line[1:], m.job, m.url, strconv.Itoa(m.segments), strconv.Itoa(m.count))...)
	command.Dir, command.Stderr = m.source, os.Stderr
	command.Env = append(os.Environ(), "PYTHONPATH="+examples, "HEADCOUNT_MODULE="+filepath.Join(examples, "headcount.mjs"),
		"NODE_PATH="+cmp.Or(os.Getenv("NODE_PATH"), "/usr/share/nodejs"))
	said, err := command.Output()
	if err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	var processor, wall float64
	if _, err := fmt.Sscan(string(said), &processor, &wall); err != nil {
		return fmt.Errorf("%s printed %q: %w", command, said, err)
	}
	m.Processor = append(m.Processor, 1e6*processor/float64(m.count))
	m.Wall = append(m.Wall, 1e6*wall/float64(m.count))
	return nil
}

// clientMeasurement is a job of a program in clients, and its microseconds for one call in each turn.
type clientMeasurement struct {
	language, job, source, url string
	segments, count            int

	Processor []float64 `json:"processor"`
	Wall      []float64 `json:"wall"`
}

type clientsRow struct {
	Name    string             `json:"name"`
	Own     *clientMeasurement `json:"own"`
	Redis   *clientMeasurement `json:"redis,omitempty"`
	Against *clientMeasurement `json:"against,omitempty"`
}

type clientsReport struct {
	About string       `json:"about"`
	Rows  []clientsRow `json:"rows"`
}

func (r *clientsReport) Failure() string { return "" }

func (r *clientsReport) Print(out io.Writer) {
	table := [][]string{{"client", "CPU µs", "Redis's", "ratio", "--against's", "ratio", "wall µs", "ratio to --against"}}
	for _, row := range r.Rows {
		redis, against := cmp.Or(row.Redis, new(clientMeasurement)), cmp.Or(row.Against, new(clientMeasurement))
		table = append(table, []string{
			row.Name, medianCell(row.Own.Processor),
			medianCell(redis.Processor), ratioCell(row.Own.Processor, redis.Processor),
			medianCell(against.Processor), ratioCell(row.Own.Processor, against.Processor),
			medianCell(row.Own.Wall), ratioCell(row.Own.Wall, against.Wall),
		})
	}
	fmt.Fprintf(out, "%s\n\n", r.About)
	report.PrintTable(out, table)
}

func medianCell(turns []float64) string {
	if len(turns) == 0 {
		return ""
	}
	return report.Hundredths(report.Median(turns))
}

// ratioCell is the median of the ratios within turns.
func ratioCell(own, other []float64) string {
	var ratios []float64
	for turn := range other {
		ratios = append(ratios, own[turn]/other[turn])
	}
	return medianCell(ratios)
}
