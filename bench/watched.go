package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/bench/local"
	"headcount/client"
	"headcount/tools"
)

const (
	awaitMax   = 2 * time.Hour
	awaitEvery = 200 * time.Millisecond
	// settleEvery is how often the status is asked for, and so the resolution of the times until full strength.
	settleEvery = 50 * time.Millisecond
	// settledFor is longer than the pause between two moves, and than a node takes to free a replica that has left.
	settledFor = 3 * time.Second
)

// watched is a cluster that bench grow has started. Beside its population it gets only users that it has not seen, so
// the right counts are always known. One goroutine uses it.
type watched struct {
	store
	cluster *local.Cluster
	client  *client.Client
	found   *jobsReport

	strangers atomic.Int64   // users beyond the population
	added     []atomic.Int64 // by segment: those of them that stay
	renewed   atomic.Int64   // see [watched.openRenewals]

	killed bool                  // a node is down on purpose
	peaks  [local.NodesMax]int64 // by node: the most resident bytes of any of its processes
}

func startWatched(ctx context.Context, name string, nodes local.Options, held holding, found *jobsReport) (*watched, error) {
	started, err := local.Start(ctx, nodes)
	if err != nil {
		return nil, err
	}
	w := &watched{store: store{name: name, holding: held}, cluster: started, found: found, added: make([]atomic.Int64, len(held.people.Titles))}
	if w.client, err = client.New(client.Options{RetriesMax: 10, RetryWaitMax: awaitEvery}, started.URLs()...); err != nil {
		return nil, errors.Join(err, started.Stop())
	}
	w.refresh()
	return w, nil
}

// refresh follows the cluster's processes, after some have started. PostgreSQL is not among them.
func (w *watched) refresh() {
	w.addresses = w.cluster.Addresses()
	w.service = &service{pids: w.cluster.Pids()[:len(w.addresses)], open: openHTTP(w.addresses)}
}

func (w *watched) close() error {
	w.client.Close()
	return w.cluster.Stop()
}

// filling returns the figures of the fill.
func (w *watched) filling() figures { return w.found.table("fill").Results.find(w.name).Runs[0] }

// reserve returns the first of so many numbers for [watched.stranger] that no other caller gets.
func (w *watched) reserve(users int) int { return int(w.strangers.Add(int64(users))) - users }

// stranger returns a membership like those of the population, of a user beyond it.
func (w *watched) stranger(i int) membership {
	m := w.people.At(i % w.people.Memberships)
	return membership{uint32(w.people.Users + i), uint32(m.Segment), w.filled + m.Lifetime}
}

// additions is a job of single writes for new users. One that fails is repeated: see [repeater].
func (w *watched) additions(name string, rate float64, connections int) job {
	j := w.job(name, repeating(w.open), connections)
	j.rate, j.load.source = rate, func() membership {
		m := w.stranger(w.reserve(1))
		w.added[m.segment].Add(1)
		return m
	}
	return j
}

// beside writes at a fixed rate and asks /readyz, at the nodes that there are now, for as long as something takes.
func (w *watched) beside(ctx context.Context, doing string, rate float64, do func() error) error {
	j := w.additions(fmt.Sprintf("%s, %s writes/s", doing, grouped(rate)), rate, min(steadyConnections, int(rate)))
	writers, err := openWorkers(ctx, &service{open: j.open}, j.load, j.connections, writersMax)
	if err != nil {
		return err
	}
	defer writers.close()
	var running sync.WaitGroup
	var unready atomic.Uint64
	p := newPace(rate, writersMax)
	running.Go(func() { writers.run(ctx, p) })
	for _, address := range w.addresses {
		running.Go(func() { unready.Add(countUnready(address, p)) })
	}
	err = do()
	p.stop()
	running.Wait()
	f, _ := writers.figures()
	if f.NotSent <= uint64(j.connections) { // they fell due just as the pace was stopped
		f.NotSent = 0
	}
	w.found.add("single writes meanwhile", j, f)
	w.found.wantNone(doing+", failed single writes", f.failed())
	w.found.wantNone(doing+", single writes that fell behind and were not sent", f.NotSent)
	w.found.state(doing+", single write, p50, ms", f.Latency.P50)
	w.found.state(doing+", single write, p99, ms", f.Latency.P99)
	w.found.state(doing+", slowest single write, ms", f.Latency.Max)
	w.found.wantNone(doing+", failed /readyz", unready.Load())
	return err
}

// timeReads asks for /readyz and for a local count, at the same rate and in the same way, for as long as something takes.
func (w *watched) timeReads(ctx context.Context, doing string, do func() error) error {
	paths := map[string]string{"/readyz": "/readyz", "local count": "/segments/" + w.people.Titles[0] + "/count"}
	readers := map[string]*workers{}
	for name, path := range paths {
		open := openCalls(w.addresses, func(*workload, membership) call { return call{"GET", path, func([]byte) error { return nil }} })
		all, err := openWorkers(ctx, &service{open: open}, workload{segments: 1, users: 1}, probeRate, writersMax)
		if err != nil {
			return err
		}
		defer all.close()
		readers[name] = all
	}
	var running sync.WaitGroup
	asking, stop := context.WithCancel(ctx)
	for _, all := range readers {
		running.Go(func() { all.run(asking, newPace(probeRate, writersMax)) })
	}
	err := do()
	stop()
	running.Wait()
	p99 := func(name string) float64 {
		f, _ := readers[name].figures()
		printTrouble(w.found.progress, name, figures{Trouble: f.Trouble})
		w.found.state(doing+", "+name+", p50, ms", f.Latency.P50)
		w.found.state(doing+", "+name+", p99, ms", f.Latency.P99)
		return f.Latency.P99
	}
	if count, ready := p99("local count"), p99("/readyz"); ready > 0 {
		w.found.state(doing+", p99 of a local count / p99 of /readyz", count/ready)
	}
	return err
}

// countUnready asks a node whether it is ready until a pace is stopped.
func countUnready(address string, p *pace) (unready uint64) {
	node := newConnection(address, workload{}, readyMax)
	defer node.close()
	for ; p.stopped.Load() == 0; p.rest(time.Now().Add(awaitEvery)) {
		if node.ready() != nil {
			unready++
		}
	}
	return unready
}

// await waits until something holds of the cluster's status. It fails as soon as a node has ended.
func (w *watched) await(ctx context.Context, what string, holds func(client.ClusterStatus) bool) error {
	ctx, cancel := context.WithTimeout(ctx, awaitMax)
	defer cancel()
	for {
		if status, err := w.client.Cluster(ctx); err == nil && holds(status) {
			return nil
		}
		if err := errors.Join(w.cluster.Failed(), sleep(ctx, settleEvery)); err != nil {
			return fmt.Errorf("waiting until %s: %w", what, err)
		}
	}
}

// awaitCopy waits until PostgreSQL has all rows, if the cluster copies to it.
func (w *watched) awaitCopy(ctx context.Context) error {
	return w.await(ctx, "PostgreSQL has all rows", func(s client.ClusterStatus) bool {
		return !slices.ContainsFunc(s.Shards, func(shard client.ShardStatus) bool { return shard.Leader == "" || shard.OutboxRows > 0 })
	})
}

// awaitSettled waits until all nodes are members and the cluster stays at full strength. It returns since when that is so.
func (w *watched) awaitSettled(ctx context.Context) (since time.Time, err error) {
	node := newConnection(w.addresses[0], workload{}, replyTimeout)
	defer node.close()
	err = w.await(ctx, "the cluster is at full strength", func(s client.ClusterStatus) bool {
		members := slices.DeleteFunc(s.Nodes, func(n client.NodeStatus) bool { return n.State != "member" })
		if len(members) < len(w.addresses) || node.get("/readyz/full") != nil || node.reply.StatusCode() != 200 {
			since = time.Time{}
		} else if since.IsZero() {
			since = time.Now()
		}
		return !since.IsZero() && time.Since(since) >= settledFor
	})
	return since, err
}

// resident returns the memory of each node, in MiB.
func (w *watched) resident() (mebibytes []float64) {
	for _, pid := range w.pids {
		mebibytes = append(mebibytes, float64(local.Memory([]int{pid}))/(1<<20))
	}
	return mebibytes
}

// notePeaks keeps what the nodes' processes know of their peaks, which ends with them.
func (w *watched) notePeaks() {
	for node, pid := range w.pids {
		w.peaks[node] = max(w.peaks[node], local.PeakMemory(pid))
	}
}

func (w *watched) statePeaks(after string) {
	w.notePeaks()
	for node := range w.pids {
		w.found.state(fmt.Sprintf("%s, peak resident up to the end of %s, MiB", nodeID(node), after), float64(w.peaks[node])/(1<<20))
	}
}

func (w *watched) stateShards(ctx context.Context, when string) error {
	status, err := w.client.Cluster(ctx)
	if err == nil {
		w.found.state("shards "+when, float64(len(status.Shards)))
	}
	return err
}

// check compares every count on every node with what was written, and then with PostgreSQL.
func (w *watched) check(ctx context.Context) error {
	want := map[string]uint64{}
	for segment, users := range w.people.Sizes() {
		if users += w.added[segment].Load(); users > 0 {
			want[w.people.Titles[segment]] = uint64(users)
		}
	}
	for _, url := range w.cluster.URLs() {
		if err := checkCounts(ctx, url, want); err != nil {
			return fmt.Errorf("the counts of %s: %w", url, err)
		}
	}
	w.found.state("nodes whose counts are all exact", float64(len(w.addresses)))
	if w.cluster.PostgresURL() == "" {
		return nil
	}
	began := time.Now()
	err := tools.Verify(ctx, tools.VerifyOptions{URL: w.cluster.URLs()[0], DSN: w.cluster.PostgresURL(), Zone: time.UTC, Wait: awaitMax, Out: w.found.progress})
	if err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	w.found.state("verify ends equal, s", time.Since(began).Seconds())
	return nil
}

func checkCounts(ctx context.Context, url string, want map[string]uint64) error {
	node, err := client.New(client.Options{RetriesMax: 10}, url)
	if err != nil {
		return err
	}
	defer node.Close()
	counts, err := node.Counts(ctx, client.Linearizable())
	if err != nil {
		return err
	}
	for _, got := range counts {
		if got.UsersCount != want[got.Title] {
			return fmt.Errorf("%s has %d users, want %d", got.Title, got.UsersCount, want[got.Title])
		}
	}
	if len(counts) != len(want) {
		return fmt.Errorf("there are %d segments, want %d", len(counts), len(want))
	}
	return nil
}
