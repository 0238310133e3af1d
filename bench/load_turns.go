package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	sliceTarget = 2 * time.Second // about as long as a slice is

	// Connections of the writes beside reads. So many keep up with any rate the cluster takes.
	besideConnections = 64
)

// side is one of the two services that a run drives by turns.
type side struct {
	name    string
	service *service
	workers *workers // nil until its first turn
	idle    rest
	series  *series // nil: not kept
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
func (c *loadCommand) takeTurns(ctx context.Context, load workload, cluster, empty *side) error {
	turns, slice := c.plan(cluster, empty)
	long := time.Duration(len(turns)) * slice
	if c.htmlPath != "" {
		cluster.series = newSeries(long)
		if empty != nil {
			empty.series = newSeries(long)
		}
	}
	for i, s := range turns {
		if s.workers == nil {
			var err error
			if s.workers, err = openWorkers(ctx, s.service, load, c.connections, long); err != nil {
				return err
			}
			defer s.workers.close()
			s.workers.keep(s.series)
		}
		s.workers.run(ctx, newPace(c.rate, slice))
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted in slice %d of %d", i+1, len(turns))
		}
	}
	return nil
}

// writeBeside writes to the cluster at a fixed rate until end is called.
func (c *loadCommand) writeBeside(ctx context.Context, cluster *service, load workload) (end func() figures, err error) {
	load.counts = false
	load.seed = ^load.seed
	long := 3 * durationMax // longer than any measurement that it is beside
	w, err := openWorkers(ctx, cluster, load, besideConnections, long)
	if err != nil {
		return nil, err
	}
	p := newPace(c.beside, long)
	ended := make(chan struct{})
	go func() {
		w.run(ctx, p)
		close(ended)
	}()
	return func() figures {
		p.stop()
		<-ended
		w.close()
		f, _ := w.figures()
		return f
	}, nil
}

// replyBytes is how much the handler that does nothing must send to be comparable: for counts,
// as much as the cluster does now.
func replyBytes(address string, load workload) (int, error) {
	if !load.counts {
		return 0, nil
	}
	c := newConnection(address, load, replyTimeout)
	defer c.close()
	if err := c.get("/segments/count"); err != nil {
		return 0, fmt.Errorf("reading the counts: %w", err)
	}
	if c.reply.StatusCode() != 200 {
		return 0, fmt.Errorf("reading the counts: status %d: %s", c.reply.StatusCode(), c.reply.Body())
	}
	return len(c.reply.Body()), nil
}
