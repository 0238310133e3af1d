// Package drive sends load to a service, and counts the replies.
//
// [Workers] have a [Sender] each, which a [Service] opens. They draw memberships as a [Workload] says, send them when a
// [Pace] has a request due, and count the replies in a [Tally] each. [Figures] sums the tallies.
package drive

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
	FillConnections = 16
	fillTimeout     = time.Hour
)

// Workers drive a service over many connections, in one slice of time or in several. Their
// methods are called by one goroutine.
type Workers struct {
	service *Service
	load    Workload
	list    []*worker
	cancel  context.CancelFunc // ends what is still under way

	Took      time.Duration // of all slices
	processor time.Duration // of the service's processes, in them
	scheduled uint64
}

// worker sends one request after the other.
type worker struct {
	sender Sender
	draw   draw
	batch  []Membership // of one request
	tally  *Tally
}

// OpenWorkers connects to a service, to drive it for so long. All requests end some time later.
func OpenWorkers(ctx context.Context, s *Service, w Workload, connections int, long time.Duration) (*Workers, error) {
	ctx, cancel := context.WithTimeout(ctx, long+replyGrace)
	all := &Workers{service: s, load: w, cancel: cancel}
	segments := zipf(w.Segments)
	var users *atomic.Uint32
	if w.inOrder {
		users = new(atomic.Uint32)
	}
	for i := range connections {
		sender, err := s.Open(ctx, i, w)
		if err != nil {
			all.Close()
			return nil, fmt.Errorf("opening connection %d of %d: %w", i+1, connections, err)
		}
		one := &worker{sender: sender, draw: newDraw(w, i, segments), batch: make([]Membership, w.Records()), tally: NewTally()}
		one.draw.next = users
		if w.Reads > 0 {
			one.tally.reads = NewTally()
		}
		all.list = append(all.list, one)
	}
	return all, nil
}

// Keep has all that is done recorded over time.
func (all *Workers) Keep(s *Series) {
	for _, w := range all.list {
		w.tally.series = s
		if w.tally.reads != nil {
			w.tally.reads.series = s
		}
	}
}

// Run drives the service as long as the pace has requests, or until ctx ends.
func (all *Workers) Run(ctx context.Context, p *Pace) {
	defer context.AfterFunc(ctx, p.Stop)()
	before := local.ProcessorTime(all.service.Pids)
	var running sync.WaitGroup
	for _, w := range all.list {
		running.Go(func() { w.run(p) })
	}
	running.Wait()
	all.Took += time.Since(p.began)
	all.processor += local.ProcessorTime(all.service.Pids) - before
	all.scheduled += p.scheduled()
}

func (w *worker) run(p *Pace) {
	for due, more := p.next(); more; due, more = p.next() {
		for i := range w.batch {
			w.batch[i] = w.draw.membership(due)
		}
		pause := w.sender.Send(w.batch, due, w.tally)
		w.tally.sent++
		if pause > 0 {
			p.Rest(time.Now().Add(pause))
		}
	}
}

// total is what all workers counted.
func (all *Workers) total() *Tally {
	total := NewTally()
	for _, w := range all.list {
		total.merge(w.tally)
	}
	return total
}

// Figures sums up the writes, and the reads among them if there are any.
func (all *Workers) Figures() (writes Figures, reads *Figures) {
	total := all.total()
	writes = total.Figures(all.Took)
	writes.NotSent = all.scheduled - min(total.sent, all.scheduled)
	writes.ProcessorMicroseconds = float64(all.processor.Microseconds()) / float64(max(1, writes.Acknowledged))
	if total.reads != nil {
		r := total.reads.Figures(all.Took)
		reads = &r
	}
	return writes, reads
}

// Close closes all connections.
func (all *Workers) Close() {
	all.cancel()
	for _, w := range all.list {
		w.sender.Close()
	}
}

// Fill puts in memberships of so many users, in whole requests, and returns how many.
func Fill(ctx context.Context, s *Service, load Workload, memberships int) (uint64, error) {
	requests := memberships / load.Bulk
	if requests == 0 {
		return 0, nil
	}
	load.inOrder, load.Counts = true, false
	w, err := OpenWorkers(ctx, s, load, FillConnections, fillTimeout)
	if err != nil {
		return 0, err
	}
	defer w.Close()
	p := NewPace(0, fillTimeout)
	p.Most = uint64(requests)
	w.Run(ctx, p)
	f, _ := w.Figures()
	for _, trouble := range f.Trouble {
		return 0, fmt.Errorf("%d × %s", trouble.Count, trouble.Example)
	}
	return f.Acknowledged, ctx.Err()
}
