package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
)

// trailingRenewals take more log than a leader keeps behind a snapshot with the default of raft.trailing_bytes.
const trailingRenewals = 2_000_000

var firstNodes = []int{0, 1, 2}

// measureSnapshots measures a snapshot, the restarts at both ends of its life, and writes beside snapshots.
//
// The restart before a snapshot is due comes last, and restarts the node whose snapshot was measured. The last
// snapshot of another may be from the middle of the fill: smaller, and so followed by less log.
func (c *growCommand) measureSnapshots(ctx context.Context, w *watched) error {
	defer w.watchWriting(ctx, "renewing")()
	node, err := c.measureSnapshot(ctx, w)
	w.found.Note(err)
	w.found.Note(c.measureWritesBesideSnapshots(ctx, w))
	if err := w.awaitIdle(ctx, c.duration); err != nil {
		return err
	}
	var failed error
	err = w.snapshotBy(ctx, 1, []int{node}, w.addresses, func(_ int, name string) {
		failed = w.kill(ctx, node)
		// The node would remove it when it starts. Until then, it would seem to be writing.
		dir := w.shardPath(node, "snapshots", name+unfinished)
		var late uint64
		if _, err := os.Stat(dir); err != nil {
			late++
		}
		w.found.WantNone("snapshots that were finished before the kill", late)
		failed = errors.Join(failed, os.RemoveAll(dir))
	})
	if err != nil {
		return err
	}
	return errors.Join(failed, w.awaitIdle(ctx, c.duration), w.restart(ctx, node, "restart just before a snapshot is due"))
}

// measureSnapshot ends the load when a node begins a snapshot, measures that, and then kills and starts the node.
func (c *growCommand) measureSnapshot(ctx context.Context, w *watched) (node int, err error) {
	if err := w.awaitIdle(ctx, c.duration); err != nil {
		return node, err
	}
	var file string
	var began time.Time
	var before time.Duration
	used := func() time.Duration { return local.ProcessorTime(w.Pids[node:node+1]) - before }
	if err := w.snapshotBy(ctx, 1, firstNodes, w.addresses, func(n int, name string) {
		node, file, began = n, w.shardPath(n, "snapshots", name, "state.bin"), time.Now()
		before = used()
	}); err != nil {
		return node, err
	}
	if err := w.look(ctx, "the snapshot ends", func() bool { _, name := w.snapshots(node); return name == "" }); err != nil {
		return node, err
	}
	w.found.State("snapshot, s", time.Since(began).Seconds())
	w.found.State("snapshot, processor s", used().Seconds())
	drive.AwaitRest(ctx, w.Pids[node:node+1])
	w.found.State("snapshot and until its node is at rest, processor s", used().Seconds())
	info, err := os.Stat(file)
	if err != nil {
		return node, err
	}
	w.found.State("snapshot, MB", float64(info.Size())/1e6)
	if err := w.awaitIdle(ctx, c.duration); err != nil {
		return node, err
	}
	// The pause between the kill and the start keeps the others' election out of the figure.
	if err := errors.Join(w.kill(ctx, node), w.awaitIdle(ctx, c.duration), w.restart(ctx, node, "restart just after a snapshot")); err != nil {
		return node, err
	}
	began = time.Now()
	if err := exec.CommandContext(ctx, "cat", file).Run(); err != nil {
		return node, fmt.Errorf("cat %s: %w", file, err)
	}
	w.found.State("cat of the snapshot, s", time.Since(began).Seconds())
	return node, nil
}

// measureWritesBesideSnapshots makes a snapshot due, and then sends single writes: one set of connections while any node
// writes a snapshot, and another while none does. Each has a stretch of time at most.
func (c *growCommand) measureWritesBesideSnapshots(ctx context.Context, w *watched) error {
	stretch := 3 * time.Duration(c.runs) * c.duration
	sets := map[bool]*drive.Workers{} // by whether a snapshot is being written
	for _, busy := range []bool{true, false} {
		set, err := w.openRenewals(ctx, w.addresses, 0, turnConnections)
		if err != nil {
			return err
		}
		defer set.Close()
		sets[busy] = set
	}
	err := w.snapshotBy(ctx, 1, firstNodes, w.addresses, func(int, string) {})
	for busy := true; err == nil && sets[false].Took < stretch; busy = w.writing() > 0 {
		if left, began := stretch-sets[busy].Took, time.Now(); left > 0 {
			err = w.renewUntil(ctx, sets[busy], "a stretch of writes ends", func() bool { return w.writing() > 0 != busy || time.Since(began) >= left })
		} else {
			err = w.awaitIdle(ctx, c.duration)
		}
	}
	if err != nil {
		return err
	}
	const subject = "single renewals, 64 connections"
	during, _ := sets[true].Figures()
	after, _ := sets[false].Figures()
	w.found.Add(subject, drive.Job{Name: "while snapshots are written"}, during)
	w.found.Add(subject, drive.Job{Name: "while none is"}, after)
	w.found.State("single writes/s, while snapshots are written / while none is", during.WritesPerSecond/max(1, after.WritesPerSecond))
	return nil
}

// measureHealing has a follower install the leader's snapshot: first over its whole state, and then with none. In this
// order, the leader has a fresh snapshot both times.
func (c *growCommand) measureHealing(ctx context.Context, w *watched) error {
	if err := w.awaitIdle(ctx, c.duration); err != nil {
		return err
	}
	status, err := w.client.Cluster(ctx)
	if err != nil {
		return err
	}
	follower := local.Nodes - 1
	if nodeID(follower) == status.Shards[0].Leader {
		follower--
	}
	w.found.Note(c.measureInstall(ctx, w, follower))
	w.statePeaks("the pause of " + nodeID(follower))
	if err := w.awaitIdle(ctx, c.duration); err != nil {
		return err
	}
	return errors.Join(w.kill(ctx, follower), os.RemoveAll(w.shardPath(follower)), w.restart(ctx, follower, "a replica without files heals"))
}

// measureInstall pauses a follower until both other nodes have cut off the log that it needs: either may lead by then.
func (c *growCommand) measureInstall(ctx context.Context, w *watched, follower int) error {
	if err := w.cluster.Signal(nodeID(follower), syscall.SIGSTOP); err != nil {
		return err
	}
	nodes := slices.Delete(slices.Clone(firstNodes), follower, follower+1)
	others := slices.Delete(slices.Clone(w.addresses), follower, follower+1)
	enough := w.renewed.Load() + trailingRenewals
	err := w.renewInBulk(ctx, others, nodeID(follower)+" is far behind", func() bool { return w.renewed.Load() >= enough })
	if err == nil {
		err = errors.Join(w.snapshotBy(ctx, len(nodes), nodes, others, func(int, string) {}), w.awaitIdle(ctx, c.duration))
	}
	had, _ := w.snapshots(follower)
	began := time.Now()
	if err := errors.Join(err, w.cluster.Signal(nodeID(follower), syscall.SIGCONT)); err != nil {
		return err
	}
	if err := w.stateSettled(ctx, "a paused replica catches up", began); err != nil {
		return err
	}
	// A snapshot that was installed has the term and the index of the leader's.
	has, _ := w.snapshots(follower)
	var offered []string
	for _, node := range nodes {
		names, _ := w.snapshots(node)
		offered = append(offered, names...)
	}
	installed := slices.DeleteFunc(has, func(name string) bool {
		entry := name[:strings.LastIndexByte(name, '-')+1]
		return slices.Contains(had, name) || !slices.ContainsFunc(offered, func(other string) bool { return strings.HasPrefix(other, entry) })
	})
	w.found.State("snapshots that the paused replica installed", float64(len(installed)))
	return nil
}
