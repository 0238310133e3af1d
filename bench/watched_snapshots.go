package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/internal/report"
	"headcount/bench/local"
	"headcount/internal/wait"
)

const (
	// unfinished ends the name of a snapshot's directory while a node writes it. Before it is term-index-milliseconds.
	unfinished = ".tmp"

	lookEvery = 10 * time.Millisecond // at files, and at a node that starts
	lookMax   = 30 * time.Minute      // several times what the longest wait takes: renewals until a snapshot is due

	renewalStep = 3600 // seconds; a renewal moves its membership to another bucket
)

func nodeID(node int) string { return fmt.Sprintf("n%d", node+1) }

// shardPath returns a path in the directory of a node's replica of the first shard.
func (w *watched) shardPath(node int, below ...string) string {
	return filepath.Join(w.cluster.DataDir(nodeID(node)), "groups", "shard-0", filepath.Join(below...))
}

// snapshots returns the names of a node's snapshots, and apart from them that of the one that it is writing, or "".
func (w *watched) snapshots(node int) (finished []string, writing string) {
	entries, _ := os.ReadDir(w.shardPath(node, "snapshots")) // none, then
	for _, e := range entries {
		if name, is := strings.CutSuffix(e.Name(), unfinished); is {
			writing = name
		} else {
			finished = append(finished, name)
		}
	}
	return finished, writing
}

// writing counts the nodes that are writing a snapshot.
func (w *watched) writing() (nodes int) {
	for node := range local.Nodes {
		if _, name := w.snapshots(node); name != "" {
			nodes++
		}
	}
	return nodes
}

// watchWriting looks how many nodes write a snapshot at once. The function that it returns ends that, and states the most.
func (w *watched) watchWriting(ctx context.Context, doing string) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	most := 0
	running.Go(func() {
		for drive.Sleep(ctx, settleEvery) == nil {
			most = max(most, w.writing())
		}
	})
	return func() {
		cancel()
		running.Wait()
		w.found.State(doing+", most nodes that write a snapshot at once", float64(most))
	}
}

// look waits until something holds. It fails as soon as a node has ended that was not killed.
func (w *watched) look(ctx context.Context, what string, holds func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	for !holds() {
		err := drive.Sleep(ctx, lookEvery)
		if err == nil && !w.killed {
			err = w.cluster.Failed()
		}
		if err != nil {
			return fmt.Errorf("waiting until %s: %w", what, err)
		}
	}
	return nil
}

// awaitIdle waits until the nodes are at rest, and none has written a snapshot for a while: another's turn may follow.
func (w *watched) awaitIdle(ctx context.Context, while time.Duration) error {
	drive.AwaitRest(ctx, w.Pids)
	since := time.Now()
	return w.look(ctx, "no node writes a snapshot", func() bool {
		if w.writing() > 0 {
			since = time.Now()
		}
		return time.Since(since) >= while
	})
}

// openRenewals connects to some nodes, to renew the population over and over. That makes the log grow, and not the state.
func (w *watched) openRenewals(ctx context.Context, addresses []string, bulk, connections int) (*drive.Workers, error) {
	load := w.job("", nil, connections).Load
	load.Bulk, load.Source = bulk, func() drive.Membership {
		i := int(w.renewed.Add(1) - 1)
		m := w.people.At(i % w.people.Memberships)
		return drive.Membership{User: uint32(m.User), Segment: uint32(m.Segment), Expiry: w.filled + m.Lifetime + int64(1+i/w.people.Memberships)*renewalStep}
	}
	return drive.OpenWorkers(ctx, &drive.Service{Pids: w.Pids, Open: drive.OpenHTTP(addresses)}, load, connections, drive.UntilStopped)
}

// renewUntil has the workers of [watched.openRenewals] send at least one request, and go on until something holds.
func (w *watched) renewUntil(ctx context.Context, renewals *drive.Workers, what string, holds func() bool) error {
	var running sync.WaitGroup
	p, before := drive.NewPace(0, drive.UntilStopped), w.renewed.Load()
	running.Go(func() { renewals.Run(ctx, p) })
	defer wait.For(&running)
	defer p.Stop()
	return w.look(ctx, what, func() bool { return w.renewed.Load() > before && holds() })
}

// renewInBulk renews at some nodes until something holds. Requests may fail: no count depends on them.
func (w *watched) renewInBulk(ctx context.Context, addresses []string, what string, holds func() bool) error {
	fmt.Fprintln(w.found.Progress, "renewing until", what)
	renewals, err := w.openRenewals(ctx, addresses, bulkRecords, drive.FillConnections)
	if err != nil {
		return err
	}
	defer renewals.Close()
	err = w.renewUntil(ctx, renewals, what, holds)
	f, _ := renewals.Figures()
	fmt.Fprintf(w.found.Progress, "renewed: %s in %.1f s, %s/s\n", report.Grouped(float64(f.Acknowledged)), f.Seconds, report.Grouped(f.WritesPerSecond))
	report.PrintTrouble(w.found.Progress, "renewals", f)
	return err
}

// snapshotBy renews in bulk until so many of the nodes have begun a snapshot. It calls begun for each before the load ends.
func (w *watched) snapshotBy(ctx context.Context, many int, nodes []int, addresses []string, begun func(node int, name string)) error {
	names := func(node int) []string { // a small snapshot can begin and end between two looks
		finished, writing := w.snapshots(node)
		return append(finished, writing)
	}
	known := []string{""}
	for _, node := range nodes {
		known = append(known, names(node)...)
	}
	seen := map[int]bool{}
	return w.renewInBulk(ctx, addresses, "a snapshot begins", func() bool {
		for _, node := range nodes {
			for _, name := range names(node) {
				if len(seen) < many && !seen[node] && !slices.Contains(known, name) {
					seen[node] = true
					begun(node, name)
				}
			}
		}
		return len(seen) == many
	})
}

// kill ends a node with SIGKILL. [watched.restart] must follow.
func (w *watched) kill(ctx context.Context, node int) error {
	w.notePeaks()
	w.killed = true
	return errors.Join(w.cluster.Signal(nodeID(node), syscall.SIGKILL), w.cluster.AwaitEnd(ctx, nodeID(node)))
}

// restart starts a killed node, and states the time until it is ready and until the cluster is at full strength.
func (w *watched) restart(ctx context.Context, node int, name string) error {
	began := time.Now()
	if _, err := w.cluster.Restart(ctx, nodeID(node), 0); err != nil {
		return err
	}
	w.killed = false
	w.refresh()
	probe := drive.NewConnection(w.addresses[node], drive.Workload{}, drive.ReadyMax)
	defer probe.Close()
	if err := w.look(ctx, nodeID(node)+" is ready", func() bool { return probe.Ready() == nil }); err != nil {
		return err
	}
	w.found.State(name+", until ready, s", time.Since(began).Seconds())
	return w.stateSettled(ctx, name, began)
}

func (w *watched) stateSettled(ctx context.Context, name string, began time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, lookMax)
	defer cancel()
	settled, err := w.awaitSettled(ctx)
	if err == nil {
		w.found.State(name+", until full strength, s", settled.Sub(began).Seconds())
	}
	return err
}
