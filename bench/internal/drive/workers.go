package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"headcount/bench/local"
)

const (
	replyGrace      = 15 * time.Second // for the last replies, after the time of a measurement
	fillConnections = 16
	fillTimeout     = time.Hour
)

// workers drive a service over many connections, in one slice of time or in several. Their
// methods are called by one goroutine.
type workers struct {
	service *service
	load    workload
	list    []*worker
	cancel  context.CancelFunc // ends what is still under way

	took      time.Duration // of all slices
	processor time.Duration // of the service's processes, in them
	scheduled uint64
}

// worker sends one request after the other.
type worker struct {
	sender sender
	draw   draw
	batch  []membership // of one request
	tally  *tally
}

// openWorkers connects to a service, to drive it for so long. All requests end some time later.
func openWorkers(ctx context.Context, s *service, w workload, connections int, long time.Duration) (*workers, error) {
	ctx, cancel := context.WithTimeout(ctx, long+replyGrace)
	all := &workers{service: s, load: w, cancel: cancel}
	segments := zipf(w.segments)
	var users *atomic.Uint32
	if w.inOrder {
		users = new(atomic.Uint32)
	}
	for i := range connections {
		sender, err := s.open(ctx, i, w)
		if err != nil {
			all.close()
			return nil, fmt.Errorf("opening connection %d of %d: %w", i+1, connections, err)
		}
		one := &worker{sender: sender, draw: newDraw(w, i, segments), batch: make([]membership, w.records()), tally: newTally()}
		one.draw.next = users
		if w.reads > 0 {
			one.tally.reads = newTally()
		}
		all.list = append(all.list, one)
	}
	return all, nil
}

// keep has all that is done recorded over time.
func (all *workers) keep(s *series) {
	for _, w := range all.list {
		w.tally.series = s
		if w.tally.reads != nil {
			w.tally.reads.series = s
		}
	}
}

// run drives the service as long as the pace has requests, or until ctx ends.
func (all *workers) run(ctx context.Context, p *pace) {
	defer context.AfterFunc(ctx, p.stop)()
	before := local.ProcessorTime(all.service.pids)
	var running sync.WaitGroup
	for _, w := range all.list {
		running.Go(func() { w.run(p) })
	}
	running.Wait()
	all.took += time.Since(p.began)
	all.processor += local.ProcessorTime(all.service.pids) - before
	all.scheduled += p.scheduled()
}

func (w *worker) run(p *pace) {
	for due, more := p.next(); more; due, more = p.next() {
		for i := range w.batch {
			w.batch[i] = w.draw.membership(due)
		}
		pause := w.sender.send(w.batch, due, w.tally)
		w.tally.sent++
		if pause > 0 {
			p.rest(time.Now().Add(pause))
		}
	}
}

// total is what all workers counted.
func (all *workers) total() *tally {
	total := newTally()
	for _, w := range all.list {
		total.merge(w.tally)
	}
	return total
}

// figures sums up the writes, and the reads among them if there are any.
func (all *workers) figures() (writes figures, reads *figures) {
	total := all.total()
	writes = total.figures(all.took)
	writes.NotSent = all.scheduled - min(total.sent, all.scheduled)
	writes.ProcessorMicroseconds = float64(all.processor.Microseconds()) / float64(max(1, writes.Acknowledged))
	if total.reads != nil {
		r := total.reads.figures(all.took)
		reads = &r
	}
	return writes, reads
}

// close closes all connections.
func (all *workers) close() {
	all.cancel()
	for _, w := range all.list {
		w.sender.close()
	}
}

// fill puts in memberships of so many users, in whole requests, and returns how many.
func fill(ctx context.Context, s *service, load workload, memberships int) (uint64, error) {
	requests := memberships / load.bulk
	if requests == 0 {
		return 0, nil
	}
	load.inOrder, load.counts = true, false
	w, err := openWorkers(ctx, s, load, fillConnections, fillTimeout)
	if err != nil {
		return 0, err
	}
	defer w.close()
	p := newPace(0, fillTimeout)
	p.most = uint64(requests)
	w.run(ctx, p)
	f, _ := w.figures()
	for _, trouble := range f.Trouble {
		return 0, fmt.Errorf("%d × %s", trouble.Count, trouble.Example)
	}
	return f.Acknowledged, ctx.Err()
}
