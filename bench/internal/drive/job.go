package drive

import (
	"context"
	"sync"
	"time"

	"headcount/bench/local"
)

const (
	// Processes are at rest when they take less than restFraction of a processor for restWindow.
	restWindow   = 200 * time.Millisecond
	restFraction = 0.2
	restWait     = 20 * time.Second // at most
)

// Opener makes the senders of a service: see [Service.Open].
type Opener = func(ctx context.Context, number int, w Workload) (Sender, error)

// Job is one kind of request to one service. It is a row of a table.
type Job struct {
	Name        string
	Base        string // the name of the job that it is compared with, if the table has one of that name
	Pids        []int  // of the service
	Open        Opener
	Load        Workload
	Connections int
	Rate        float64 // requests/s; 0: a closed loop
	Most        int     // requests of a turn; 0: any number
	Beside      bool    // it goes on until the first job of its turn has its last reply

	CatchUp func(context.Context) error // waits for work whose time counts as the turn's; nil: there is none
	Finish  func(context.Context) error // waits for work that a turn has left outside of the pids; nil: there is none
}

func (j Job) lasts(turn time.Duration) time.Duration {
	if j.Beside {
		return UntilStopped
	}
	return turn
}

// Turn is jobs of one service that run at the same time.
type Turn []Job

// Run drives the service for so long, and waits until it is at rest. The processor time includes that wait, because
// work that is put off is still work. It is left out where several jobs share it.
func (t Turn) Run(ctx context.Context, long time.Duration, number int) []Figures {
	found := make([]Figures, len(t))
	all := make([]*Workers, len(t))
	for i, j := range t {
		j.Load.Seed += uint64(number)
		var err error
		if all[i], err = OpenWorkers(ctx, &Service{Open: j.Open}, j.Load, j.Connections, j.lasts(long)); err != nil {
			failed := NewTally()
			failed.Failed(err)
			found[i] = failed.Figures(long)
			continue
		}
		defer all[i].Close()
	}
	before := local.ProcessorTime(t[0].Pids)
	var running sync.WaitGroup
	first, endFirst := context.WithCancel(ctx)
	defer endFirst()
	if all[0] == nil {
		endFirst()
	}
	for i, w := range all {
		if w != nil {
			running.Go(func() {
				p := NewPace(t[i].Rate, t[i].lasts(long))
				if p.Most = uint64(t[i].Most); t[i].Beside {
					context.AfterFunc(first, p.Stop)
				}
				if w.Run(ctx, p); i == 0 {
					endFirst()
				}
				if t[i].CatchUp != nil {
					if err := t[i].CatchUp(ctx); err != nil {
						w.list[0].tally.Failed(err)
					}
					w.Took = time.Since(p.began)
				}
				found[i], _ = w.Figures()
			})
		}
	}
	running.Wait()
	AwaitRest(ctx, t[0].Pids)
	if f := &found[0]; len(t) == 1 && f.Acknowledged > 0 {
		f.ProcessorMicroseconds = float64((local.ProcessorTime(t[0].Pids) - before).Microseconds()) / float64(f.Acknowledged)
	}
	return found
}

// AwaitRest waits until the processes have finished what a turn has left them, such as a snapshot.
func AwaitRest(ctx context.Context, pids []int) {
	for range restWait / restWindow {
		before := local.ProcessorTime(pids)
		if Sleep(ctx, restWindow) != nil || (local.ProcessorTime(pids)-before).Seconds() < restFraction*restWindow.Seconds() {
			return
		}
	}
}
