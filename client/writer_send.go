package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	// batchPauseMax bounds a [Writer]'s wait between rounds. One node may ask for more, while another is back sooner.
	batchPauseMax = 5 * time.Second
	// pauseTick is how often a writer that pauses looks for new removals, and for changes to give up.
	pauseTick = 100 * time.Millisecond
	// firstAttemptWait is how long a change may wait for its first attempt, however short [WriterOptions.RetryFor] is.
	firstAttemptWait = time.Second
	// chunkBytesMax is a size of request that a node takes or refuses as a whole.
	chunkBytesMax = 32 << 10
)

var (
	errOverdue      = errors.New("the cluster has not taken the change within RetryFor")
	errWriterClosed = errors.New("the writer was closed before the cluster had taken the change")
)

// batchSender sends the batches of a [Writer], and reports the changes that fail. One goroutine uses it.
type batchSender struct {
	client    *Client
	writer    *Writer
	toldUntil time.Time // the end of the wait that [Options.Waiting] has last heard of
}

// delivery is a batch that is being sent, and how that has gone since the last success.
type delivery struct {
	*batch
	bytesMax    int     // of a request
	rounds      int     // that have failed
	lastRound   []error // of those
	refusal     error   // the cluster has no room for additions; nil: it has not said so
	pausedUntil time.Time
}

// send returns when each change of the batch is committed or reported.
func (s *batchSender) send(ctx context.Context, b *batch) {
	d := &delivery{batch: b, bytesMax: bulkBytesMax}
	for len(d.entries) > 0 {
		if d.refusal != nil && d.effects()&adds != 0 {
			s.sendRemovalsFirst(ctx, d)
		}
		sendBy := s.giveUpOverdue(ctx, d)
		if len(d.entries) > 0 && !s.waits(ctx, d) {
			s.post(ctx, d, sendBy)
		}
	}
}

func (s *batchSender) sendRemovalsFirst(ctx context.Context, d *delivery) {
	removals, overtaken := s.writer.takeRemovals(d.batch)
	s.fail(overtaken, d.refusal)
	for _, b := range removals {
		s.send(ctx, b)
	}
}

// giveUpOverdue reports the changes that must not be sent any more, and returns until when the others may be.
func (s *batchSender) giveUpOverdue(ctx context.Context, d *delivery) (sendBy time.Time) {
	if err := ctx.Err(); err != nil {
		s.fail(d.entries, append(d.lastRound, fmt.Errorf("%w: %w", errWriterClosed, err))...)
		d.entries = nil
	}
	patience := s.writer.options.RetryFor
	if d.rounds == 0 {
		patience = max(patience, firstAttemptWait)
	}
	// A probe may precede an attempt. Without a margin, the oldest change of a steady stream would be overdue after each.
	margin := min(patience/10, time.Second)
	now := time.Now()
	overdue, oldest := d.takeOlderThan(patience - margin)
	causes := d.lastRound
	if len(overdue) > 0 && s.client.late.left(overdue[0].effects()|d.effects()) > 0 {
		causes = append(causes, errLateWrite)
	}
	s.fail(overdue, append(causes, errOverdue)...)
	return now.Add(patience - oldest)
}

// waits waits a little and reports true, if the batch must pause, or if an earlier attempt could still undo it.
func (s *batchSender) waits(ctx context.Context, d *delivery) bool {
	reason, left := errLateWrite, s.client.late.left(d.effects())
	if paused := time.Until(d.pausedUntil); paused > left {
		reason, left = d.lastRound[len(d.lastRound)-1], paused
	}
	if left <= 0 {
		return false
	}
	if s.client.options.Waiting != nil && time.Now().After(s.toldUntil) {
		s.toldUntil = time.Now().Add(left)
		s.client.options.Waiting(reason, left)
	}
	select {
	case <-ctx.Done():
	case <-time.After(min(left, pauseTick)):
	}
	return true
}

// post sends the batch until a round fails, and settles the changes that a node has answered.
func (s *batchSender) post(ctx context.Context, d *delivery, sendBy time.Time) {
	lines := d.lines()
	requests := stream{client: s.client, sendBy: sendBy, taken: d.firstTaken(), allRejections: true, effects: d.effects(), bytesMax: d.bytesMax}
	err := requests.send(ctx, lines)

	for _, r := range requests.total.Rejections {
		problem := &Problem{Status: http.StatusBadRequest, Code: r.Code, Detail: r.Reason}
		s.writer.options.Failed(d.entries[r.Record-1].Change, notSent("write a change", problem))
	}
	for i := requests.sent; i < requests.doubtful; i++ {
		d.entries[i].unknown = true
	}
	s.writer.release(d.entries[:requests.sent], requests.total.Version)
	d.entries = d.entries[requests.sent:]
	if requests.sent > 0 {
		*d = delivery{batch: d.batch}
	}
	d.bytesMax = requests.bytesMax

	var failed *failure
	if !errors.As(err, &failed) {
		return
	}
	if problem := problemIn(failed); problem != nil && problem.cutShort && min(len(lines), d.bytesMax) > chunkBytesMax {
		d.bytesMax = chunkBytesMax // to learn which changes are refused, and why
		return
	}
	s.noteFailure(d, failed)
}

// noteFailure decides what follows a round that has failed: another, or reports.
func (s *batchSender) noteFailure(d *delivery, failed *failure) {
	if !failed.mayPass {
		s.fail(d.entries, failed.lastRound...)
		d.entries = nil
		return
	}
	attempts := slices.DeleteFunc(failed.lastRound, func(err error) bool { return errors.Is(err, errOverdue) })
	if len(attempts) == 0 {
		return
	}
	if i := slices.IndexFunc(attempts, lacksRoom); i >= 0 {
		d.refusal = attempts[i]
	}
	d.lastRound = slices.Clip(attempts)
	d.pausedUntil = time.Now().Add(min(pause(d.rounds, attempts), batchPauseMax, s.client.options.RetryWaitMax))
	d.rounds++
}

// lacksRoom reports whether a node has refused a request because of memory or disks, which refuse removals last.
func lacksRoom(err error) bool {
	problem := problemIn(err)
	return problem != nil && (problem.Code == "memory-full" || problem.Code == "disk-full")
}

// fail reports changes that the caller takes out of their batch.
func (s *batchSender) fail(entries []entry, causes ...error) {
	if len(entries) == 0 {
		return
	}
	notApplied := &failure{doing: "write a change", outcome: ErrNotApplied, lastRound: causes}
	unknown := &failure{doing: "write a change", outcome: ErrUnknown, lastRound: causes}
	for _, e := range entries {
		if e.unknown {
			s.writer.options.Failed(e.Change, unknown)
		} else {
			s.writer.options.Failed(e.Change, notApplied)
		}
	}
	s.writer.release(entries, nil)
}
