package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"headcount/bench/internal/drive"
	"headcount/client"
	"headcount/internal/testenv/population"
	"headcount/tools/importer"
)

// measureErasure erases a third of the users from a file, and kills a leader halfway. For comparison, it first erases
// others with single requests.
func (c *growCommand) measureErasure(ctx context.Context, w *watched) error {
	leavers := w.people.Users / 3
	singleRates, err := c.eraseSingly(ctx, w, leavers)
	if err != nil {
		return err
	}
	file, err := os.CreateTemp("", "headcount-leavers-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }() // the directory is for temporary files
	_, err = file.WriteString("id\n" + strings.Join(w.forget(0, leavers), "\n"))
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	leader, err := w.cluster.AwaitSteady(ctx, steadyFor)
	if err != nil {
		return err
	}
	rate, err := c.eraseFile(ctx, w, file.Name(), leavers, leader)
	if err != nil {
		return err
	}
	for connections, single := range singleRates {
		w.found.State(fmt.Sprintf("erase / single requests on %d connections", connections), rate/single)
	}
	if _, err := w.cluster.Restart(ctx, leader, 0); err != nil {
		return err
	}
	w.refresh()
	began := time.Now()
	if err := w.awaitCopy(ctx); err != nil {
		return err
	}
	w.found.State("PostgreSQL catches up after the erasure, s", time.Since(began).Seconds())
	_, err = w.awaitSettled(ctx)
	return err
}

// eraseSingly erases users from a number on, and returns the rates by the number of connections.
func (c *growCommand) eraseSingly(ctx context.Context, w *watched, first int) (map[int]float64, error) {
	var taken atomic.Int64
	rates := map[int]float64{}
	for _, connections := range []int{1, turnConnections} {
		j := w.job(fmt.Sprintf("%d connections", connections), drive.OpenCalls(w.addresses, eraseUser), connections)
		j.Most = first / 2
		j.Load.Source = func() drive.Membership { return drive.Membership{User: uint32(first + int(taken.Add(1)) - 1)} }
		f := drive.Turn{j}.Run(ctx, c.duration, 0)[0]
		w.found.Add("single erasures", j, f)
		rates[connections] = f.WritesPerSecond
	}
	for ids := range slices.Chunk(w.forget(first, min(first+int(taken.Load()), w.people.Users)), client.EraseUsersMax) { // some were drawn, but not sent
		if _, _, err := w.client.EraseAll(ctx, ids, 0); err != nil {
			return nil, err
		}
	}
	return rates, w.awaitCopy(ctx)
}

// eraseFile runs the command, and returns the users per second.
func (c *growCommand) eraseFile(ctx context.Context, w *watched, path string, leavers int, leader string) (float64, error) {
	command := exec.CommandContext(ctx, c.nodes.Program, "erase", "--suppress", "none", "--json", "--url", strings.Join(w.cluster.URLs(), ","), path)
	command.Stderr = w.found.Progress
	killed, left := make(chan error, 1), uint64(w.people.Sizes()[0]+w.added[0].Load())
	watching, stop := context.WithCancel(ctx)
	defer stop()
	go func() { killed <- w.killHalfway(watching, leader, left) }()
	began := time.Now()
	printed, err := command.Output()
	took := time.Since(began)
	stop()
	var receipt importer.Receipt
	if err := errors.Join(err, <-killed, json.Unmarshal(printed, &receipt)); err != nil {
		return 0, fmt.Errorf("erase: %w", err)
	}
	if receipt.Users != int64(leavers) || receipt.WithoutMemberships > 0 {
		return 0, fmt.Errorf("the receipt for %d users is %s", leavers, printed)
	}
	w.found.State("erase, users", float64(leavers))
	w.found.State("erase, s", took.Seconds())
	w.found.State("erase, users whose memberships were not counted", float64(receipt.Uncounted))
	w.found.State("erase, its most resident KiB", float64(command.ProcessState.SysUsage().(*syscall.Rusage).Maxrss))
	return float64(leavers) / took.Seconds(), nil
}

// killHalfway kills a node when the first segment is halfway down to a count.
func (w *watched) killHalfway(ctx context.Context, id string, goal uint64) error {
	var start uint64
	for drive.Sleep(ctx, 10*time.Millisecond) == nil {
		count, err := w.client.Count(ctx, w.people.Titles[0])
		if start = max(start, count); err == nil && count <= (start+goal)/2 {
			w.notePeaks()
			return w.cluster.Signal(id, syscall.SIGKILL)
		}
	}
	return errors.New("it ended before the leader was killed: give a larger --scale")
}

// forget takes some users of the population out of the counts that are expected, and returns their IDs.
func (w *watched) forget(from, to int) (ids []string) {
	var held []population.Membership
	for user := from; user < to; user++ {
		held = w.people.AppendOf(held[:0], user)
		for _, m := range held {
			w.added[m.Segment].Add(-1)
		}
		ids = append(ids, string(population.AppendID(nil, user)))
	}
	return ids
}
