package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"headcount/bench/internal/drive"
	"headcount/client"
	"headcount/internal/config"
)

// addClusterJobs has one cluster take three kinds of turn. Each sets the step that it needs.
func (r *viewsRun) addClusterJobs(one *dayContender) {
	stepped, exact := one.steppedAndExact()
	exact.Name, exact.Base = withoutStep, thisProgram
	buffered := one.Job

	feeder := &writerFeeder{client: one.cluster.client, outbox: one.outbox}
	buffered.Name, buffered.Base, buffered.CatchUp = withWriter, thisProgram, feeder.catchUp
	buffered.Open = one.withStep(viewsStepSeconds, config.StepForAll, feeder.open)
	for _, j := range []drive.Job{stepped, exact, buffered} {
		r.addJob(j, one.table.day, false)
	}
}

// addOtherJobs is [viewsRun.addClusterJobs] for the other program.
func (r *viewsRun) addOtherJobs(one *dayContender) {
	stepped, exact := one.steppedAndExact()
	exact.Name, exact.Base = otherWithoutStep, withoutStep
	r.addJob(stepped, one.table.day, false)
	r.addJob(exact, one.table.day, false)
}

func (one *dayContender) steppedAndExact() (stepped, exact drive.Job) {
	stepped, exact = one.Job, one.Job
	stepped.Open = one.withStep(viewsStepSeconds, config.StepForAll, one.Open)
	exact.Open = one.withStep(0, config.StepForLifetimes, one.Open)
	return stepped, exact
}

// withStep returns an opener that changes the cluster's step before a turn.
func (one *dayContender) withStep(seconds int, appliesTo string, open drive.Opener) drive.Opener {
	return func(ctx context.Context, number int, w drive.Workload) (drive.Sender, error) {
		if number == 0 {
			cluster := one.cluster.client
			err := errors.Join(cluster.Set(ctx, "write.expiry_step", fmt.Sprint(seconds, "s")), cluster.Set(ctx, "write.expiry_step_applies_to", appliesTo))
			if err != nil {
				return nil, err
			}
		}
		return open(ctx, number, w)
	}
}

// writerFeeder gives the writes of all workers to one [client.Writer] with the default options, as the handlers of a web
// server would. A write counts when the writer has taken it, and the turn ends when PostgreSQL has it.
type writerFeeder struct {
	client *client.Client
	outbox *backlog

	// Of the present turn:
	writer  *client.Writer
	failure atomic.Pointer[error] // of any change
}

func (f *writerFeeder) open(ctx context.Context, number int, w drive.Workload) (_ drive.Sender, err error) {
	if number == 0 {
		f.writer, err = f.client.NewWriter(client.WriterOptions{Failed: func(_ client.Change, err error) { f.failure.Store(&err) }})
	}
	return pacedSender{writerSender{ctx, f.writer, w}, ctx, f.outbox}, err
}

func (f *writerFeeder) catchUp(ctx context.Context) error {
	if err := f.writer.Close(ctx); err != nil {
		return err
	}
	if err := f.failure.Swap(nil); err != nil {
		return *err
	}
	return f.outbox.awaitNone(ctx)
}

type writerSender struct {
	ctx    context.Context
	writer *client.Writer
	load   drive.Workload
}

func (s writerSender) Send(batch []drive.Membership, due time.Time, t *drive.Tally) (pause time.Duration) {
	var id [16]byte
	for _, m := range batch {
		s.writer.Add(s.ctx, client.Membership{ID: string(s.load.AppendID(id[:0], m)), Segment: s.load.People.Titles[m.Segment], Expiry: client.UnixSeconds(m.Expiry)})
	}
	return t.Count(nil, due, len(batch))
}

func (writerSender) Close() {}
