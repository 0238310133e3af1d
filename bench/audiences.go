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
	"sync/atomic"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/peers"
	"headcount/bench/internal/report"
	"headcount/bench/local"
)

const (
	// In a turn, one client asks a question until it has so many answers or the time is over.
	askTimes = 3
	askTime  = 6 * time.Second

	askingClients = 8
	// Connections of the writes at a fixed rate. With fewer, a short stall would make later writes wait for a connection.
	steadyConnections = 256
)

// audiencesCommand fills a cluster with a population, and measures what it costs to hold it, ask about it and write to it.
type audiencesCommand struct {
	storeOptions
	population string
	scale      float64
	rate       float64
	perUser    int
}

func (c *audiencesCommand) define(flags *flag.FlagSet) {
	c.storeOptions.define(flags)
	c.defineBeside(flags)
	definePopulation(flags, &c.population, &c.scale)
	flags.Float64Var(&c.rate, "rate", 5000, "`writes` per second in the parts latency and saved")
	flags.IntVar(&c.nodes.Nodes, "nodes", local.Nodes, "`nodes` of each cluster, with --only members; --against then has the ports from 60 above --port")
	flags.IntVar(&c.perUser, "per-user", 5, "`memberships` of each of the 6 million users in the part members; with 1, only s5m is listed")
	flags.StringVar(&c.parts, "only", "questions,latency,writes", "the `parts` to measure, separated by commas: fill (with memory; the next five imply it), "+
		"questions (the time of audiences), beside (the same beside writes), latency (of writes, without and with clients asking), saved (the cost of saved audiences), writes (single and bulk), postgresql (its time for the questions), members (lists, from 30 million rows of its own)")
}

func (c *audiencesCommand) validate() error {
	if missing := peers.PostgresMissing(); c.has("postgresql") && missing != "" {
		return fmt.Errorf("--only postgresql: install %s", missing)
	}
	if c.nodes.Nodes != local.Nodes && c.parts != "members" {
		return errors.New("--nodes needs --only members")
	}
	return errors.Join(
		c.storeOptions.validate("fill", "questions", "beside", "latency", "saved", "writes", "postgresql", "members"),
		validatePopulation(c.population, c.scale), within("rate", c.rate, 1, rateMax),
		within("nodes", c.nodes.Nodes, 1, local.NodesMax), within("per-user", c.perUser, 1, 5),
	)
}

func (c *audiencesCommand) run(ctx context.Context, errs io.Writer) (report.Report, error) {
	chosen := populations[c.population]
	held := holding{chosen.generate(c.scale), time.Now().Unix()}
	found := &report.Jobs{Progress: errs, About: strings.TrimSpace(fmt.Sprintf("%s: %s memberships of %s users, %d turns of %s, %d processors %s",
		c.population, report.Grouped(float64(held.people.Memberships)), report.Grouped(float64(held.people.Users)), c.runs, c.duration, runtime.NumCPU(), &c.nodes.Settings))}
	questions, err := answered(chosen.questions, held.people, held.filled)
	if err != nil {
		return nil, err
	}
	if c.has("fill", "questions", "beside", "latency", "saved", "writes") {
		found.Note(c.measureClusters(ctx, held, questions, found))
	}
	if c.has("postgresql") {
		found.Note(c.measurePostgres(ctx, held, questions, found))
	}
	if c.has("members") {
		found.Note(c.measureMembers(ctx, found))
	}
	found.Note(ctx.Err())
	return found, nil
}

// measureClusters runs the parts in an order in which each leaves the answers of the next as they are.
func (c *audiencesCommand) measureClusters(ctx context.Context, held holding, questions []question, found *report.Jobs) (err error) {
	var clusters []*store
	for number, name := range []string{thisProgram, otherProgram} {
		if name == otherProgram && c.against == "" {
			break
		}
		s, startErr := c.startCluster(ctx, name, number)
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, s.Stop()) }()
		s.name, s.holding = name, held
		if err := s.fill(ctx, otherProgram, found); err != nil {
			return err
		}
		clusters = append(clusters, s)
	}
	if c.has("questions") {
		c.measureQuestions(ctx, clusters, questions, found)
	}
	if c.has("beside") {
		c.measureBeside(ctx, clusters, questions, found)
	}
	if c.has("latency") {
		c.measureLatency(ctx, clusters, questions, found)
	}
	if c.has("saved") {
		found.Note(c.measureSaved(ctx, clusters[0], found))
	}
	if c.has("writes") {
		c.measureWrites(ctx, clusters, "single writes", 0, found)
		c.measureWrites(ctx, clusters, "bulk writes", bulkRecords, found)
	}
	return nil
}

// measureQuestions interleaves the questions, so that a change of the machine's speed affects all alike.
func (c *audiencesCommand) measureQuestions(ctx context.Context, clusters []*store, questions []question, found *report.Jobs) {
	var turns []drive.Turn
	for _, q := range questions {
		for _, s := range clusters {
			ask := func(name string, call drive.Call) {
				j := s.asking(name, 1, call)
				j.Most = askTimes
				turns = append(turns, drive.Turn{j})
			}
			if s.knowsAudiences() {
				ask(fmt.Sprintf("%s: %s", q, s.name), q.audienceCall())
			}
			if q.form == overlap {
				ask(fmt.Sprintf("%s: %s, overlap", q, s.name), q.overlapCall())
			}
		}
	}
	found.Measure(ctx, "questions", c.runs, askTime, turns...)
}

// measureLatency measures writes at a fixed rate, alone and beside clients that ask all questions about the present
// again and again. A program without audiences is asked for overlaps.
func (c *audiencesCommand) measureLatency(ctx context.Context, clusters []*store, questions []question, found *report.Jobs) {
	questions = slices.DeleteFunc(slices.Clone(questions), func(q question) bool { return q.form == later }) // renewals change the answers to these questions
	var turns []drive.Turn
	for _, s := range clusters {
		var calls []drive.Call
		for _, q := range questions {
			if s.knowsAudiences() {
				calls = append(calls, q.audienceCall())
			} else if q.form == overlap {
				calls = append(calls, q.overlapCall())
			}
		}
		alone := s.renewals(s.name+", writes alone", c.rate, steadyConnections)
		beside := alone
		beside.Name, beside.Base = s.name+", writes beside them", alone.Name
		turns = append(turns, drive.Turn{alone}, drive.Turn{s.asking(fmt.Sprintf("%s, %d clients asking", s.name, askingClients), askingClients, calls...), beside})
	}
	found.Measure(ctx, report.Grouped(c.rate)+" writes/s", c.runs, c.duration, turns...)
}

// measureWrites measures writes for the population's users and segments. Some add a membership and some find one.
func (c *audiencesCommand) measureWrites(ctx context.Context, clusters []*store, subject string, bulk int, found *report.Jobs) {
	var turns []drive.Turn
	for _, s := range clusters {
		j := s.job(s.name, s.Open, turnConnections)
		j.Base, j.Load.Bulk = otherProgram, bulk
		turns = append(turns, drive.Turn{j})
	}
	found.Measure(ctx, subject, c.runs, c.duration, turns...)
}

// asking is a job of clients that make the calls in turn.
func (s *store) asking(name string, clients int, calls ...drive.Call) drive.Job {
	var made atomic.Int64
	return s.job(name, drive.OpenCalls(s.addresses, func(*drive.Workload, drive.Membership) drive.Call { return calls[int(made.Add(1))%len(calls)] }), clients)
}

// knowsAudiences reports whether the cluster's program has the routes under /audience.
func (s *store) knowsAudiences() bool {
	c := drive.NewConnection(s.addresses[0], drive.Workload{}, drive.ReplyTimeout)
	defer c.Close()
	return c.Get("/audience/count") != nil || c.Reply.StatusCode() != 404 // a node that is down shows in the job
}
