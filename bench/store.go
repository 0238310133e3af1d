package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/testenv/population"
)

// The names of the two programs in tables.
const (
	thisProgram  = "headcount"
	otherProgram = "against"
)

const (
	// storesMax is how many stores run side by side. Their nodes' ports interleave within those of one cluster.
	storesMax = local.NodesMax / local.Nodes

	bulkRecords      = 1000
	turnConnections  = 64
	fillPerSecondMin = 50_000 // a slower fill is cut short
)

// storeOptions are the flags of the commands that fill stores with a population.
type storeOptions struct {
	nodes    local.Options
	against  string
	parts    string
	runs     int
	duration time.Duration
	beside   rates
}

func (o *storeOptions) define(flags *flag.FlagSet) {
	defineNodes(flags, &o.nodes)
	flags.StringVar(&o.against, "against", "", "another headcount `program`, which is measured in the same way")
	o.defineTurns(flags)
}

func (o *storeOptions) defineTurns(flags *flag.FlagSet) {
	flags.IntVar(&o.runs, "runs", 5, "turns of each measurement; the medians are printed")
	flags.DurationVar(&o.duration, "duration", 2*time.Second, "how long a turn lasts")
}

func (o *storeOptions) defineBeside(flags *flag.FlagSet) {
	o.beside = rates{50, 5000}
	flags.Var(&o.beside, "beside", "`rates` of writes per second in the part beside, separated by commas")
}

// validate checks the options of a command that has these parts.
func (o *storeOptions) validate(parts ...string) error {
	for part := range strings.SplitSeq(o.parts, ",") {
		if !slices.Contains(parts, part) {
			return fmt.Errorf("--only: there is no %q: give some of %s", part, strings.Join(parts, ", "))
		}
	}
	return errors.Join(within("runs", o.runs, 1, runsMax), within("duration", o.duration, durationMin, drive.DurationMax))
}

func (o *storeOptions) starts() *local.Options { return &o.nodes }

// has reports whether one of the parts is to be measured.
func (o *storeOptions) has(parts ...string) bool {
	return slices.ContainsFunc(strings.Split(o.parts, ","), func(part string) bool { return slices.Contains(parts, part) })
}

// store is a running service that is to hold a population.
type store struct {
	*drive.Service // its senders write
	lookUp, erase  drive.Opener
	addresses      []string // of its nodes, if it is a cluster

	name string
	holding
}

// holding is a population with expiries.
type holding struct {
	people *population.Population
	filled int64 // the instant from which its lifetimes count, in Unix seconds
}

// startCluster starts the program of that name as one of the stores that run side by side, which number tells apart.
func (o *storeOptions) startCluster(ctx context.Context, name string, number int) (*store, error) {
	nodes := o.nodes
	nodes.Port += number * local.Nodes
	if name == otherProgram {
		nodes.Program = o.against
	}
	s, addresses, err := drive.StartCluster(ctx, nodes)
	if err != nil {
		return nil, err
	}
	return &store{Service: s, addresses: addresses, lookUp: drive.OpenCalls(addresses, lookUpUser), erase: drive.OpenCalls(addresses, eraseUser)}, nil
}

// job has the store's users drawn uniformly, and its segments by Zipf's law.
func (s *store) job(name string, open drive.Opener, connections int) drive.Job {
	load := drive.Workload{People: s.people, Users: s.people.Users, Segments: min(len(s.people.Titles), segmentsMax), Seed: rand.Uint64()}
	return drive.Job{Name: name, Pids: s.Pids, Open: open, Load: load, Connections: connections}
}

// renewals is a job that extends memberships of the population at a fixed rate. They do not change who is in a segment now.
func (s *store) renewals(name string, rate float64, connections int) drive.Job {
	j := s.job(name, s.Open, connections)
	j.Rate = rate
	j.Load.Source = func() drive.Membership {
		m := s.people.At(rand.IntN(s.people.Memberships))
		return drive.Membership{User: uint32(m.User), Segment: uint32(m.Segment), Expiry: time.Now().Unix() + population.LifetimeMax}
	}
	return j
}

// fill writes the population in bulk, and adds what that took to the report. It fails if memberships are missing.
func (s *store) fill(ctx context.Context, base string, found *report.Jobs) error {
	fmt.Fprintf(found.Progress, "filling %s with %s memberships\n", s.name, report.Grouped(float64(s.people.Memberships)))
	err := s.writeInBulk(ctx, s.name, base, found, s.people.Memberships, func(i int) drive.Membership {
		m := s.people.At(i)
		return drive.Membership{User: uint32(m.User), Segment: uint32(m.Segment), Expiry: s.filled + m.Lifetime}
	})
	if err == nil {
		s.addFootprint(found)
	}
	return err
}

// writeInBulk writes so many memberships, which any goroutine may ask for by their number, as a row of the table "fill".
func (s *store) writeInBulk(ctx context.Context, name, base string, found *report.Jobs, memberships int, at func(int) drive.Membership) error {
	j := s.job(name, drive.Repeating(s.Open), drive.FillConnections)
	j.Base, j.Load.Bulk, j.Most = base, bulkRecords, (memberships+bulkRecords-1)/bulkRecords
	var next atomic.Int64
	j.Load.Source = func() drive.Membership { return at(int(next.Add(1)-1) % memberships) } // the last request is filled up with repetitions
	f := drive.Turn{j}.Run(ctx, time.Minute+time.Duration(memberships/fillPerSecondMin)*time.Second, 0)[0]
	found.Add("fill", j, f)
	if f.Acknowledged < uint64(j.Most*bulkRecords) {
		return fmt.Errorf("filling %s: only %d of %d memberships were acknowledged", name, f.Acknowledged, memberships)
	}
	return nil
}

// addFootprint measures a store's memory once all its nodes have applied the fill.
func (s *store) addFootprint(r *report.Jobs) {
	var used, mapped float64 // of all nodes
	for _, address := range s.addresses {
		c := drive.NewConnection(address, drive.Workload{}, drive.ReplyTimeout)
		readErr := c.Get("/segments/count?limit=1&consistency=linearizable")
		sums, err := metricSums(c)
		c.Close()
		if err := errors.Join(readErr, err); err != nil {
			fmt.Fprintf(r.Progress, "memory: %s: left out: %v\n", s.name, err)
			return
		}
		used += sums["headcount_shard_used_bytes"]
		mapped += sums["headcount_shard_mapped_bytes"]
	}
	held := float64(s.people.Memberships * max(1, len(s.addresses)))
	m := report.Footprint{Name: s.name, Used: used / held, Mapped: mapped / held, Resident: float64(local.Memory(s.Pids)) / held}
	r.Memory = append(r.Memory, m)
	fmt.Fprintf(r.Progress, "memory: %s: %.2f bytes per membership in use, %.2f mapped, %.2f resident\n", m.Name, m.Used, m.Mapped, m.Resident)
}

func userPath(w *drive.Workload, m drive.Membership) string {
	return string(w.AppendID([]byte("/users/"), m))
}

func lookUpUser(w *drive.Workload, m drive.Membership) drive.Call {
	return drive.Call{Method: fasthttp.MethodGet, Path: userPath(w, m), Check: func(reply []byte) error {
		return drive.CheckSegments(w.People, int(m.User), reply, `"title":"s`)
	}}
}

func eraseUser(w *drive.Workload, m drive.Membership) drive.Call {
	return drive.Call{Method: fasthttp.MethodDelete, Path: userPath(w, m), Check: func(reply []byte) error {
		if !bytes.Contains(reply, []byte(`"erased"`)) {
			return fmt.Errorf("an erasure got %s", reply)
		}
		return nil
	}}
}
