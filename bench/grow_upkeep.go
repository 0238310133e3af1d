package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"headcount/bench/internal/drive"
	"headcount/client"
)

// measureTick has as many memberships expire as a day takes of the population, and measures writes while a tick
// removes them.
func (c *growCommand) measureTick(ctx context.Context, w *watched) (err error) {
	status, err := w.client.Cluster(ctx)
	if err != nil {
		return err
	}
	// They expire when a bucket ends, and not before the last of them is written, even at half the rate of the fill.
	expiring, width := max(1, w.people.Memberships/14), status.Cluster.BucketWidthSeconds
	writing := 2 * float64(expiring) / w.filling().WritesPerSecond
	due := ((time.Now().Unix()+int64(writing)+2)/width + 1) * width
	first := w.reserve(expiring)
	if err := w.writeInBulk(ctx, "expiring", "", w.found, expiring, func(i int) drive.Membership {
		m := w.stranger(first + i)
		m.Expiry = due - 1
		return m
	}); err != nil {
		return err
	}
	if time.Now().Unix() >= due {
		fmt.Fprintln(w.found.Progress, "some memberships had expired before they were written: the tick has less to remove")
	}
	if err := w.client.Set(ctx, "tick.schedule", fmt.Sprintf("@every %ds", width)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.client.Set(ctx, "tick.schedule", status.Tick.Schedule)) }()
	if err := drive.Sleep(ctx, time.Until(time.Unix(due-1, 0))); err != nil {
		return err
	}
	w.found.State("memberships that expire for the tick", float64(expiring))
	return w.beside(ctx, "ticking", c.rate, func() error {
		if err := w.await(ctx, "the tick is over", func(s client.ClusterStatus) bool { return int64(s.Tick.Last) >= due }); err != nil {
			return err
		}
		return drive.Sleep(ctx, time.Duration(c.runs)*c.duration) // the writes after a tick free its memory
	})
}

// measureRestarts stops one node and then all, and measures the time from their start to full strength.
func (c *growCommand) measureRestarts(ctx context.Context, w *watched) error {
	rounds := [][]string{{"n3"}, {"n1", "n2", "n3"}}
	if c.nodes.Nodes == 1 {
		rounds = [][]string{{"n1"}}
	}
	for _, ids := range rounds {
		for _, id := range ids {
			if err := w.cluster.Signal(id, syscall.SIGINT); err != nil {
				return err
			}
		}
		for _, id := range ids {
			if err := w.cluster.AwaitEnd(ctx, id); err != nil {
				return err
			}
		}
		began := time.Now()
		for _, id := range ids {
			if _, err := w.cluster.Restart(ctx, id, 0); err != nil {
				return err
			}
		}
		w.refresh()
		settled, err := w.awaitSettled(ctx)
		if err != nil {
			return err
		}
		w.found.State(fmt.Sprintf("restart of %d of %d nodes, s", len(ids), c.nodes.Nodes), settled.Sub(began).Seconds())
	}
	return nil
}

// withBackup takes a backup, and keeps its file for a call.
func (c *growCommand) withBackup(ctx context.Context, w *watched, use func(file string) error) (err error) {
	file, began := filepath.Join(c.nodes.Dir, "backup"), time.Now()
	if said, err := exec.CommandContext(ctx, c.nodes.Program, "backup", "--url", w.cluster.URLs()[0], "--to", file).CombinedOutput(); err != nil {
		return fmt.Errorf("headcount backup: %w: %s", err, said)
	}
	defer func() { err = errors.Join(err, os.Remove(file)) }()
	w.found.State("backup, s", time.Since(began).Seconds())
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	w.found.State("backup, MB", float64(info.Size())/1e6)
	return use(file)
}

// measureBackup takes a backup, and replaces the cluster with one that is restored from it.
func (c *growCommand) measureBackup(ctx context.Context, w *watched) error {
	return c.withBackup(ctx, w, func(file string) error { return w.measureRestore(ctx, file) })
}

func (w *watched) measureRestore(ctx context.Context, file string) error {
	took, err := w.cluster.Restore(ctx, file)
	if err != nil {
		return err
	}
	w.found.State("headcount restore, s", took.Seconds())
	w.refresh()
	began := time.Now()
	settled, err := w.awaitSettled(ctx)
	if err == nil {
		w.found.State("from the restore to full strength, s", settled.Sub(began).Seconds())
	}
	return err
}
