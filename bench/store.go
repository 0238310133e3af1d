package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"headcount/bench/local"
	"headcount/internal/population"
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
	fillAttemptsMax  = 10     // of one request
	fillPerSecondMin = 50_000 // a slower fill is cut short
)

// storeOptions are the flags of the commands that fill stores with a population.
type storeOptions struct {
	nodes    local.Options
	against  string
	parts    string
	runs     int
	duration time.Duration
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

// validate checks the options of a command that has these parts.
func (o *storeOptions) validate(parts ...string) error {
	for part := range strings.SplitSeq(o.parts, ",") {
		if !slices.Contains(parts, part) {
			return fmt.Errorf("--only: there is no %q: give some of %s", part, strings.Join(parts, ", "))
		}
	}
	return errors.Join(within("runs", o.runs, 1, runsMax), within("duration", o.duration, durationMin, durationMax))
}

func (o *storeOptions) starts() *local.Options { return &o.nodes }

// has reports whether one of the parts is to be measured.
func (o *storeOptions) has(parts ...string) bool {
	return slices.ContainsFunc(strings.Split(o.parts, ","), func(part string) bool { return slices.Contains(parts, part) })
}

// store is a running service that is to hold a population.
type store struct {
	*service      // its senders write
	lookUp, erase opener
	addresses     []string // of its nodes, if it is a cluster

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
	s, addresses, err := (&clusterOptions{nodes: nodes}).start(ctx)
	if err != nil {
		return nil, err
	}
	return &store{service: s, addresses: addresses, lookUp: openCalls(addresses, lookUpUser), erase: openCalls(addresses, eraseUser)}, nil
}

// job has the store's users drawn uniformly, and its segments by Zipf's law.
func (s *store) job(name string, open opener, connections int) job {
	load := workload{people: s.people, users: s.people.Users, segments: min(len(s.people.Titles), segmentsMax), seed: rand.Uint64()}
	return job{name: name, pids: s.pids, open: open, load: load, connections: connections}
}

// renewals is a job that extends memberships of the population at a fixed rate. They do not change who is in a segment now.
func (s *store) renewals(name string, rate float64, connections int) job {
	j := s.job(name, s.open, connections)
	j.rate = rate
	j.load.source = func() membership {
		m := s.people.At(rand.IntN(s.people.Memberships))
		return membership{uint32(m.User), uint32(m.Segment), time.Now().Unix() + population.LifetimeMax}
	}
	return j
}

// fill writes the population in bulk, and adds what that took to the report. It fails if memberships are missing.
func (s *store) fill(ctx context.Context, base string, found *jobsReport) error {
	fmt.Fprintf(found.progress, "filling %s with %s memberships\n", s.name, grouped(float64(s.people.Memberships)))
	err := s.writeInBulk(ctx, s.name, base, found, s.people.Memberships, func(i int) membership {
		m := s.people.At(i)
		return membership{uint32(m.User), uint32(m.Segment), s.filled + m.Lifetime}
	})
	if err == nil {
		found.addFootprint(s)
	}
	return err
}

// writeInBulk writes so many memberships, which any goroutine may ask for by their number, as a row of the table "fill".
func (s *store) writeInBulk(ctx context.Context, name, base string, found *jobsReport, memberships int, at func(int) membership) error {
	j := s.job(name, repeating(s.open), fillConnections)
	j.base, j.load.bulk, j.most = base, bulkRecords, (memberships+bulkRecords-1)/bulkRecords
	var next atomic.Int64
	j.load.source = func() membership { return at(int(next.Add(1)-1) % memberships) } // the last request is filled up with repetitions
	f := turn{j}.run(ctx, time.Minute+time.Duration(memberships/fillPerSecondMin)*time.Second, 0)[0]
	found.add("fill", j, f)
	if f.Acknowledged < uint64(j.most*bulkRecords) {
		return fmt.Errorf("filling %s: only %d of %d memberships were acknowledged", name, f.Acknowledged, memberships)
	}
	return nil
}

// repeating opens a [repeater] in place of each sender.
func repeating(open opener) opener {
	return func(ctx context.Context, number int, w workload) (sender, error) {
		once, err := open(ctx, number, w)
		return repeater{once, ctx}, err
	}
}

// repeater sends a request again until it is acknowledged, up to fillAttemptsMax times in all.
type repeater struct {
	sender
	ctx context.Context
}

func (r repeater) send(batch []membership, due time.Time, t *tally) (pause time.Duration) {
	before := t.acknowledged
	for range fillAttemptsMax {
		if pause = r.sender.send(batch, due, t); pause == 0 {
			break
		}
		t.acknowledged = before // what was acknowledged of a part will be again
		if sleep(r.ctx, pause) != nil {
			break
		}
	}
	return pause
}

// footprint is the memory of a store that has just been filled, in bytes per membership and replica.
type footprint struct {
	Name     string  `json:"name"`
	Used     float64 `json:"used"`   // by the nodes' metric headcount_shard_used_bytes
	Mapped   float64 `json:"mapped"` // by headcount_shard_mapped_bytes
	Resident float64 `json:"resident"`
}

// addFootprint measures a store's memory once all its nodes have applied the fill.
func (r *jobsReport) addFootprint(s *store) {
	sums := map[string]float64{} // of all nodes and shards, by metric
	for _, address := range s.addresses {
		c := newConnection(address, workload{}, replyTimeout)
		err := errors.Join(c.get("/segments/count?limit=1&consistency=linearizable"), c.get("/metrics"))
		c.close()
		if err != nil {
			fmt.Fprintf(r.progress, "memory: %s: left out: %v\n", s.name, err)
			return
		}
		addMetrics(sums, c.reply.Body())
	}
	held := float64(s.people.Memberships * max(1, len(s.addresses)))
	m := footprint{s.name, sums["headcount_shard_used_bytes"] / held, sums["headcount_shard_mapped_bytes"] / held, float64(local.Memory(s.pids)) / held}
	r.Memory = append(r.Memory, m)
	fmt.Fprintf(r.progress, "memory: %s: %.2f bytes per membership in use, %.2f mapped, %.2f resident\n", m.Name, m.Used, m.Mapped, m.Resident)
}

// addMetrics adds the values of a node's metrics that have labels to sums by name.
func addMetrics(sums map[string]float64, metrics []byte) {
	for line := range strings.Lines(string(metrics)) {
		if name, rest, labelled := strings.Cut(line, "{"); labelled {
			value, _ := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, '}')+1:]), 64) // 0 in a comment
			sums[name] += value
		}
	}
}
