package main

import (
	"context"
	"sync"
	"time"

	"headcount/bench/local"
)

const (
	// Processes are at rest when they take less than restShare of a processor for restWindow.
	restWindow = 200 * time.Millisecond
	restShare  = 0.2
	restWait   = 20 * time.Second // at most
)

// opener makes the senders of a service: see [service.open].
type opener = func(ctx context.Context, number int, w workload) (sender, error)

// job is one kind of request to one service. It is a row of a table.
type job struct {
	name        string
	base        string // the name of the job that it is compared with, if the table has one of that name
	pids        []int  // of the service
	open        opener
	load        workload
	connections int
	rate        float64 // requests/s; 0: a closed loop
	most        int     // requests of a turn; 0: any number

	catchUp func(context.Context) error // waits for work whose time counts as the turn's; nil: there is none
	finish  func(context.Context) error // waits for work that a turn has left outside of the pids; nil: there is none
}

// turn is jobs of one service that run at the same time.
type turn []job

// run drives the service for so long, and waits until it is at rest. The processor time includes that wait, because
// work that is put off is still work. It is left out where several jobs share it.
func (t turn) run(ctx context.Context, long time.Duration, number int) []figures {
	found := make([]figures, len(t))
	all := make([]*workers, len(t))
	for i, j := range t {
		j.load.seed += uint64(number)
		var err error
		if all[i], err = openWorkers(ctx, &service{open: j.open}, j.load, j.connections, long); err != nil {
			failed := newTally()
			failed.failed(err)
			found[i] = failed.figures(long)
			continue
		}
		defer all[i].close()
	}
	before := local.ProcessorTime(t[0].pids)
	var running sync.WaitGroup
	for i, w := range all {
		if w != nil {
			running.Go(func() {
				p := newPace(t[i].rate, long)
				p.most = uint64(t[i].most)
				w.run(ctx, p)
				if t[i].catchUp != nil {
					if err := t[i].catchUp(ctx); err != nil {
						w.list[0].tally.failed(err)
					}
					w.took = time.Since(p.began)
				}
				found[i], _ = w.figures()
			})
		}
	}
	running.Wait()
	awaitRest(ctx, t[0].pids)
	if f := &found[0]; len(t) == 1 && f.Acknowledged > 0 {
		f.ProcessorMicroseconds = float64((local.ProcessorTime(t[0].pids) - before).Microseconds()) / float64(f.Acknowledged)
	}
	return found
}

// awaitRest waits until the processes have finished what a turn has left them, such as a snapshot.
func awaitRest(ctx context.Context, pids []int) {
	for range restWait / restWindow {
		before := local.ProcessorTime(pids)
		if sleep(ctx, restWindow) != nil || (local.ProcessorTime(pids)-before).Seconds() < restShare*restWindow.Seconds() {
			return
		}
	}
}
