package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"headcount/bench/internal/drive"
)

const (
	sliceTarget = 2 * time.Second // about as long as a slice is

	// Connections of the writes beside reads. So many keep up with any rate the cluster takes.
	besideConnections = 64
)

// side is one of the two services that a run drives by turns.
type side struct {
	name    string
	service *drive.Service
	workers *drive.Workers // nil until its first turn
	idle    drive.Rest
	series  *drive.Series // nil: not kept
}

// plan cuts the duration into slices and lists whose turn each is. The empty handler has the
// first turn and the last; it may be nil. At a fixed rate each has one turn: what has piled up
// at the end of a slice must not be forgotten.
func (c *loadCommand) plan(cluster, empty *side) (turns []*side, slice time.Duration) {
	number := 1
	if c.rate == 0 {
		number = max(1, int((c.duration+sliceTarget/2)/sliceTarget))
	}
	for range number {
		turns = append(turns, empty, cluster)
	}
	if c.rate == 0 {
		turns = append(turns, empty)
	}
	return slices.DeleteFunc(turns, func(s *side) bool { return s == nil }), c.duration / time.Duration(number)
}

// takeTurns drives the cluster and the empty handler by turns, if there is one.
func (c *loadCommand) takeTurns(ctx context.Context, load drive.Workload, cluster, empty *side) error {
	turns, slice := c.plan(cluster, empty)
	long := time.Duration(len(turns)) * slice
	if c.htmlPath != "" {
		cluster.series = drive.NewSeries(long)
		if empty != nil {
			empty.series = drive.NewSeries(long)
		}
	}
	for i, s := range turns {
		if s.workers == nil {
			var err error
			if s.workers, err = drive.OpenWorkers(ctx, s.service, load, c.connections, long); err != nil {
				return err
			}
			defer s.workers.Close()
			s.workers.Keep(s.series)
		}
		s.workers.Run(ctx, drive.NewPace(c.rate, slice))
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted in slice %d of %d", i+1, len(turns))
		}
	}
	return nil
}

// writeBeside writes to the cluster at a fixed rate until end is called.
func (c *loadCommand) writeBeside(ctx context.Context, cluster *drive.Service, load drive.Workload) (end func() drive.Figures, err error) {
	load.Counts = false
	load.Seed = ^load.Seed
	long := 3 * drive.DurationMax // longer than any measurement that it is beside
	w, err := drive.OpenWorkers(ctx, cluster, load, besideConnections, long)
	if err != nil {
		return nil, err
	}
	p := drive.NewPace(c.beside, long)
	ended := make(chan struct{})
	go func() {
		w.Run(ctx, p)
		close(ended)
	}()
	return func() drive.Figures {
		p.Stop()
		<-ended
		w.Close()
		f, _ := w.Figures()
		return f
	}, nil
}

// replyBytes is how much the handler that does nothing must send to be comparable: for counts,
// as much as the cluster does now.
func replyBytes(address string, load drive.Workload) (int, error) {
	if !load.Counts {
		return 0, nil
	}
	c := drive.NewConnection(address, load, drive.ReplyTimeout)
	defer c.Close()
	if err := c.Get("/segments/count"); err != nil {
		return 0, fmt.Errorf("reading the counts: %w", err)
	}
	if c.Reply.StatusCode() != 200 {
		return 0, fmt.Errorf("reading the counts: status %d: %s", c.Reply.StatusCode(), c.Reply.Body())
	}
	return len(c.Reply.Body()), nil
}
