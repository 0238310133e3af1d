package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/client"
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
	found   *report.Jobs

	strangers atomic.Int64   // users beyond the population
	added     []atomic.Int64 // by segment: those of them that stay, less the erased users
	renewed   atomic.Int64   // see [watched.openRenewals]

	killed bool                  // a node is down on purpose
	peaks  [local.NodesMax]int64 // by node: the most resident bytes of any of its processes
}

func startWatched(ctx context.Context, name string, nodes local.Options, held holding, found *report.Jobs) (*watched, error) {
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
	w.Service = &drive.Service{Pids: w.cluster.Pids()[:len(w.addresses)], Open: drive.OpenHTTP(w.addresses)}
}

func (w *watched) close() error {
	w.client.Close()
	return w.cluster.Stop()
}

// filling returns the figures of the fill.
func (w *watched) filling() drive.Figures { return w.found.Table("fill").Results.Find(w.name).Runs[0] }

// reserve returns the first of so many numbers for [watched.stranger] that no other caller gets.
func (w *watched) reserve(users int) int { return int(w.strangers.Add(int64(users))) - users }

// stranger returns a membership like those of the population, of a user beyond it.
func (w *watched) stranger(i int) drive.Membership {
	m := w.people.At(i % w.people.Memberships)
	return drive.Membership{User: uint32(w.people.Users + i), Segment: uint32(m.Segment), Expiry: w.filled + m.Lifetime}
}

// additions is a job of single writes for new users. One that fails is repeated: see [drive.Repeating].
func (w *watched) additions(name string, rate float64, connections int) drive.Job {
	j := w.job(name, drive.Repeating(w.Open), connections)
	j.Rate, j.Load.Source = rate, func() drive.Membership {
		m := w.stranger(w.reserve(1))
		w.added[m.Segment].Add(1)
		return m
	}
	return j
}

// beside writes at a fixed rate and asks /readyz, at the nodes that there are now, for as long as something takes.
func (w *watched) beside(ctx context.Context, doing string, rate float64, do func() error) error {
	j := w.additions(fmt.Sprintf("%s, %s writes/s", doing, report.Grouped(rate)), rate, min(steadyConnections, int(rate)))
	writers, err := drive.OpenWorkers(ctx, &drive.Service{Open: j.Open}, j.Load, j.Connections, drive.UntilStopped)
	if err != nil {
		return err
	}
	defer writers.Close()
	var running sync.WaitGroup
	var unready atomic.Uint64
	p := drive.NewPace(rate, drive.UntilStopped)
	running.Go(func() { writers.Run(ctx, p) })
	for _, address := range w.addresses {
		running.Go(func() { unready.Add(countUnready(address, p)) })
	}
	err = do()
	p.Stop()
	running.Wait()
	f, _ := writers.Figures()
	if f.NotSent <= uint64(j.Connections) { // they fell due just as the pace was stopped
		f.NotSent = 0
	}
	w.found.Add("single writes meanwhile", j, f)
	w.found.WantNone(doing+", failed single writes", f.Failed())
	w.found.WantNone(doing+", single writes that fell behind and were not sent", f.NotSent)
	w.found.State(doing+", single write, p50, ms", f.Latency.P50)
	w.found.State(doing+", single write, p99, ms", f.Latency.P99)
	w.found.State(doing+", slowest single write, ms", f.Latency.Max)
	w.found.WantNone(doing+", failed /readyz", unready.Load())
	return err
}

// timeReads asks for /readyz and for a local count, at the same rate and in the same way, for as long as something takes.
func (w *watched) timeReads(ctx context.Context, doing string, do func() error) error {
	paths := map[string]string{"/readyz": "/readyz", "local count": "/segments/" + w.people.Titles[0] + "/count"}
	readers := map[string]*drive.Workers{}
	for name, path := range paths {
		open := drive.OpenCalls(w.addresses, func(*drive.Workload, drive.Membership) drive.Call {
			return drive.Call{Method: "GET", Path: path, Check: func([]byte) error { return nil }}
		})
		all, err := drive.OpenWorkers(ctx, &drive.Service{Open: open}, drive.Workload{Segments: 1, Users: 1}, probeRate, drive.UntilStopped)
		if err != nil {
			return err
		}
		defer all.Close()
		readers[name] = all
	}
	var running sync.WaitGroup
	asking, stop := context.WithCancel(ctx)
	for _, all := range readers {
		running.Go(func() { all.Run(asking, drive.NewPace(probeRate, drive.UntilStopped)) })
	}
	err := do()
	stop()
	running.Wait()
	p99 := func(name string) float64 {
		f, _ := readers[name].Figures()
		report.PrintTrouble(w.found.Progress, name, drive.Figures{Trouble: f.Trouble})
		w.found.State(doing+", "+name+", p50, ms", f.Latency.P50)
		w.found.State(doing+", "+name+", p99, ms", f.Latency.P99)
		return f.Latency.P99
	}
	if count, ready := p99("local count"), p99("/readyz"); ready > 0 {
		w.found.State(doing+", p99 of a local count / p99 of /readyz", count/ready)
	}
	return err
}

// countUnready asks a node whether it is ready until a pace is stopped.
func countUnready(address string, p *drive.Pace) (unready uint64) {
	node := drive.NewConnection(address, drive.Workload{}, drive.ReadyMax)
	defer node.Close()
	for ; !p.IsStopped(); p.Rest(time.Now().Add(awaitEvery)) {
		if node.Ready() != nil {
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
		if err := errors.Join(w.cluster.Failed(), drive.Sleep(ctx, settleEvery)); err != nil {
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
	node := drive.NewConnection(w.addresses[0], drive.Workload{}, drive.ReplyTimeout)
	defer node.Close()
	err = w.await(ctx, "the cluster is at full strength", func(s client.ClusterStatus) bool {
		members := slices.DeleteFunc(s.Nodes, func(n client.NodeStatus) bool { return n.State != "member" })
		if len(members) < len(w.addresses) || node.Get("/readyz/full") != nil || node.Reply.StatusCode() != 200 {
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
	for _, pid := range w.Pids {
		mebibytes = append(mebibytes, float64(local.Memory([]int{pid}))/(1<<20))
	}
	return mebibytes
}

// notePeaks keeps what the nodes' processes know of their peaks, which ends with them.
func (w *watched) notePeaks() {
	for node, pid := range w.Pids {
		w.peaks[node] = max(w.peaks[node], local.PeakMemory(pid))
	}
}

func (w *watched) statePeaks(after string) {
	w.notePeaks()
	for node := range w.Pids {
		w.found.State(fmt.Sprintf("%s, peak resident up to the end of %s, MiB", nodeID(node), after), float64(w.peaks[node])/(1<<20))
	}
}

func (w *watched) stateShards(ctx context.Context, when string) error {
	status, err := w.client.Cluster(ctx)
	if err == nil {
		w.found.State("shards "+when, float64(len(status.Shards)))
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
	w.found.State("nodes whose counts are all exact", float64(len(w.addresses)))
	if w.cluster.PostgresURL() == "" {
		return nil
	}
	began := time.Now()
	if err := w.cluster.Run(ctx, "verify", "--wait", awaitMax.String()); err != nil {
		return err
	}
	w.found.State("verify ends equal, s", time.Since(began).Seconds())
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
