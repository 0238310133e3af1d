package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"syscall"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
	"headcount/client"
	"headcount/internal/testenv/population"
)

const (
	spreadNodes   = 9
	spreadShards  = 8         // so a node holds at most three eighths of the data
	spreadReserve = 176 << 20 // what a node with three shards keeps of its limit for other things than memberships
	spreadVictim  = "n1"      // which creates the cluster
	sampledUsers  = 10_000
)

// measureSpread replaces the cluster with one of nine small nodes that are restored from its backup. One of them is killed
// during its restore, and again when the cluster has just begun.
func (c *growCommand) measureSpread(ctx context.Context, w *watched) error {
	lastTick, err := w.splitAndTick(ctx)
	if err != nil {
		return err
	}
	before, err := w.sample(ctx, lastTick)
	if err != nil {
		return err
	}
	data, _, err := w.memoryUse()
	if err != nil {
		return err
	}
	data /= int64(min(len(w.addresses), local.Nodes)) // the replicas
	budget := data * 45 / 100
	limit := max(2*budget, spreadReserve+budget*3/2)
	w.found.State("spread, memory of all memberships, MiB", float64(data>>20))
	w.found.State("spread, memory limit of a node, MiB", float64(limit>>20))

	small := local.Settings{"write": {fmt.Sprintf("memory_bytes_max: %dMiB", limit>>20)}}
	err = c.withBackup(ctx, w, func(file string) error {
		return w.cluster.Rebuild(spreadNodes, small, func(config string) error { return c.restoreShares(ctx, w, config, file) })
	})
	if err != nil {
		return err
	}
	if err := w.measureFounding(ctx); err != nil {
		return err
	}
	after, err := w.sample(ctx, lastTick)
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(before, after) {
		return errors.New("the sampled users or the history differ after the restore")
	}
	w.found.State("spread, lookups that are as before", float64(len(after.users)))
	w.found.State("spread, points of history that are as before", float64(len(after.history)))
	return w.stateSpreadMemory(data, limit)
}

// splitAndTick gives the cluster its shards, and then a history. It returns the time of the last tick.
func (w *watched) splitAndTick(ctx context.Context) (last client.UnixSeconds, err error) {
	if err := w.client.Split(ctx, spreadShards); err != nil {
		return 0, err
	}
	var schedule string
	err = w.await(ctx, "the shards have split", func(s client.ClusterStatus) bool {
		schedule = s.Tick.Schedule
		return len(s.Shards) >= spreadShards
	})
	if err != nil {
		return 0, err
	}
	if err := w.client.Set(ctx, "tick.schedule", "@every 1s"); err != nil {
		return 0, err
	}
	last = client.UnixSeconds(time.Now().Unix() + 2)
	if err := w.await(ctx, "there is a history", func(s client.ClusterStatus) bool { return s.Tick.Last > last }); err != nil {
		return 0, err
	}
	if err := w.client.Set(ctx, "tick.schedule", schedule); err != nil {
		return 0, err
	}
	_, err = w.awaitSettled(ctx)
	return last, err
}

// restoreShares restores one node after the other, so that each has the machine to itself.
func (c *growCommand) restoreShares(ctx context.Context, w *watched, config, file string) error {
	restore := func(id, from string) *exec.Cmd {
		return exec.CommandContext(ctx, c.nodes.Program, "restore", "--spread", "--config", config, "--node", id, from)
	}
	if err := killHalfway(restore(spreadVictim, "-"), file); err != nil {
		return fmt.Errorf("interrupting a restore: %w", err)
	}
	var slowest time.Duration
	var peakKiB int64
	for node := range spreadNodes {
		command, began := restore(nodeID(node), file), time.Now()
		if said, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("headcount restore --spread: %w: %s", err, said)
		}
		slowest = max(slowest, time.Since(began))
		peakKiB = max(peakKiB, int64(command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss))
	}
	w.found.State("spread, slowest headcount restore, s", slowest.Seconds())
	w.found.State("spread, peak resident of any restore, MiB", float64(peakKiB>>10))
	return nil
}

// killHalfway gives a command half of a file as its input, and kills it.
func killHalfway(command *exec.Cmd, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	input, err := command.StdinPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	_, err = io.CopyN(input, file, info.Size()/2)
	err = errors.Join(err, command.Process.Kill())
	_ = command.Wait() // it reports the kill
	return err
}

// measureFounding waits for the restored nodes, which have just started, and kills one on the way.
func (w *watched) measureFounding(ctx context.Context) error {
	began := time.Now()
	clear(w.peaks[:]) // they are of the old cluster
	if err := w.await(ctx, "the cluster has begun", func(s client.ClusterStatus) bool { return len(s.Shards) > 0 }); err != nil {
		return err
	}
	if err := w.cluster.Signal(spreadVictim, syscall.SIGKILL); err != nil {
		return err
	}
	if _, err := w.cluster.Restart(ctx, spreadVictim, 0); err != nil {
		return err
	}
	w.refresh()
	settled, err := w.awaitSettled(ctx)
	if err == nil {
		w.found.State("spread, from the start to full strength, s", settled.Sub(began).Seconds())
	}
	return err
}

// answers are what a restore must not change, beside the counts.
type answers struct {
	users   []client.User
	history []client.Point // of the first two segments
}

func (w *watched) sample(ctx context.Context, lastTick client.UnixSeconds) (a answers, err error) {
	var ids []string
	for i := range sampledUsers {
		ids = append(ids, string(population.AppendID(nil, i*w.people.Users/sampledUsers)))
	}
	for some := range slices.Chunk(slices.Compact(ids), 100) {
		users, err := w.client.Users(ctx, some, client.Linearizable())
		if err != nil {
			return a, err
		}
		a.users = append(a.users, users...)
	}
	for _, title := range w.people.Titles[:2] {
		history, err := w.client.History(ctx, title, client.To(lastTick), client.Linearizable())
		if err != nil {
			return a, err
		}
		a.history = append(a.history, history.Points...)
	}
	if len(a.history) == 0 || slices.ContainsFunc(a.users, func(u client.User) bool { return len(u.Segments) == 0 }) {
		return a, errors.New("there is no history, or a sampled user is in no segment")
	}
	return a, nil
}

// memoryUse returns the bytes that memberships take on all nodes together, and the largest budget of any.
func (w *watched) memoryUse() (used, budget int64, err error) {
	first := drive.NewConnection(w.addresses[0], drive.Workload{}, drive.ReplyTimeout)
	defer first.Close()
	if err := first.Get("/cluster"); err != nil {
		return 0, 0, err
	}
	var status struct {
		Nodes []struct {
			Vitals struct {
				Memory struct{ MembershipsBytes, BudgetBytes int64 }
			}
		}
	}
	err = json.Unmarshal(first.Reply.Body(), &status)
	for _, node := range status.Nodes {
		used += node.Vitals.Memory.MembershipsBytes
		budget = max(budget, node.Vitals.Memory.BudgetBytes)
	}
	return used, budget, err
}

func (w *watched) stateSpreadMemory(data, limit int64) error {
	_, budget, err := w.memoryUse()
	if err != nil {
		return err
	}
	w.notePeaks()
	peak := slices.Max(w.peaks[:])
	w.found.State("spread, largest budget / memory of all memberships", float64(budget)/float64(data))
	w.found.State("spread, peak resident of any node, MiB", float64(peak>>20))
	if peak > limit {
		return fmt.Errorf("a restored node has had %d MiB resident, and its limit is %d", peak>>20, limit>>20)
	}
	return nil
}
