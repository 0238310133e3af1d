package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"headcount/bench/internal/drive"
	"headcount/client"
	"headcount/internal/draft"
)

const (
	listRate        = 100 // single writes a second, to the list that is being replaced
	listInFlightMax = 500 // keeps that rate while replies take seconds
	lookupsAtOnce   = 1000
)

// listWrite contradicts the file that is being imported: it adds a stranger, or removes a member.
type listWrite struct {
	id   string
	adds bool
	late bool // the upload was known to have begun when it was sent
}

// writingToList writes to the list for as long as something takes. Unless it fails, all that it returns were acknowledged.
func (r *nightRun) writingToList(ctx context.Context, do func() error) (writes []listWrite, err error) {
	var running, sending errgroup.Group
	var begun atomic.Bool
	sending.SetLimit(listInFlightMax)
	writing, stop := context.WithCancel(ctx)
	running.Go(func() error {
		for !begun.Load() && drive.Sleep(writing, settleEvery) == nil {
			counts, _ := r.client.Counts(writing, client.Prefix("list")) // it asks again
			// Before its upload, an import tries a draft with one member.
			begun.Store(slices.ContainsFunc(counts, func(s client.SegmentCount) bool { return s.UsersCount > 1 && draft.OfClient(s.Title) }))
		}
		return nil
	})
	running.Go(func() error {
		for due := time.Now(); drive.Sleep(writing, time.Until(due)) == nil; due = due.Add(time.Second / listRate) {
			w := listWrite{id: nightID(r.first + r.members/2 + len(writes)/2%max(1, r.members/4)), adds: len(writes)%2 == 0, late: begun.Load()}
			if w.adds {
				w.id = fmt.Sprint("added-", len(r.touched))
			}
			writes, r.touched[w.id] = append(writes, w), true
			sending.Go(func() error { return r.send(ctx, w) })
		}
		return sending.Wait()
	})
	err = do()
	stop()
	err = errors.Join(err, running.Wait())
	return writes, err
}

func (r *nightRun) send(ctx context.Context, w listWrite) (err error) {
	if w.adds {
		_, err = r.client.Put(ctx, client.Membership{ID: w.id, Segment: "list"})
	} else {
		_, err = r.client.Delete(ctx, w.id, "list")
	}
	return err
}

// stateUndone looks up the user of each write. Only this program must have kept them, and only the late ones.
func (r *nightRun) stateUndone(ctx context.Context, of string, writes []listWrite) error {
	sent, undone := map[bool]uint64{}, map[bool]uint64{} // by whether they are late
	for some := range slices.Chunk(writes, lookupsAtOnce) {
		var ids []string
		for _, w := range some {
			ids = append(ids, w.id)
		}
		users, err := r.client.Users(ctx, ids, client.Linearizable())
		if err != nil {
			return err
		}
		for i, w := range some {
			sent[w.late]++
			if w.adds != slices.ContainsFunc(users[i].Segments, func(s client.UserSegment) bool { return s.Title == "list" }) {
				undone[w.late]++
			}
		}
	}
	r.found.State(of+", writes to the list before its draft showed", float64(sent[false]))
	r.found.State(of+", writes to the list before its draft showed, undone", float64(undone[false]))
	r.found.State(of+", later writes to the list", float64(sent[true]))
	if name := of + ", later writes to the list, undone"; r.name == thisProgram {
		r.found.WantNone(name, undone[true])
	} else {
		r.found.State(name, float64(undone[true]))
	}
	return nil
}
