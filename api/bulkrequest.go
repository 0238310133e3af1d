package api

import (
	"fmt"
	"time"

	"headcount/api/internal/decode"
	"headcount/fsm"
)

// postMany writes the records of a bulk body, whose beginning is in x.text.
func (x *exchange) postMany(newFramer func() decode.Framer) {
	s := x.server
	if !s.bulkSlots.take() {
		x.problem(problemNotApplied, "too many bulk requests are being read at once: repeat it")
		return
	}
	defer s.bulkSlots.release()
	x.body.again = x.text
	b := s.bulks.Get().(*bulk)
	b.expiries, b.who = s.expiries, x.who
	b.beforeChunk = func() {
		// Committing the chunk before took time that the client is not to blame
		// for. Without a connection there is no deadline, and nothing to set.
		_ = x.ctx.SetReadDeadline(time.Now().Add(s.options.ReadTimeout))
	}
	valid := true
	if x.asked.strict {
		b.reset(nil, &x.body, x.body.declared)
		b.run(newFramer())
		valid = b.tally.rejected == 0 && !b.tally.stopped()
		x.body.rewind()
	}
	if valid {
		b.reset(s.service, &x.body, x.body.declared)
		b.run(newFramer())
	}
	x.replyTally(&b.tally)
	// Only a bulk that did not panic is used again.
	b.service, b.expiries, b.beforeChunk = nil, nil, nil
	b.window.Reset(nil, 0)
	s.bulks.Put(b)
}

// slots bound how many requests do something at once. They hold one element for each.
type slots chan struct{}

func (s slots) release() { <-s }

// take waits for its turn, and gives up after a while.
func (s slots) take() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
	}
	timer := time.NewTimer(bulkWaitMax)
	defer timer.Stop()
	select {
	case s <- struct{}{}:
		return true
	case <-timer.C:
		return false
	}
}

func (x *exchange) replyTally(t *tally) {
	x.setVersion(t.token)
	x.overstepped = t.forbidden
	refused := t.rejected > 0 && (x.asked.strict || t.rejected == t.number && t.applied() == 0)
	if !t.stopped() && !refused {
		x.scratch = t.appendCounts(append(x.scratch[:0], '{'))
		x.scratch = append(x.scratch, '}')
		x.replyScratch(200)
		return
	}
	if t.odd != nil {
		x.server.logger.Error("the service failed in an unforeseen way", "route", x.route.pattern, "error", t.odd)
	}
	kind, detail := t.problem()
	members := t.appendShortfall(t.appendCounts([]byte{','}))
	x.problemWith(kind, detail, t.retryAfter, members)
}

// problem says which problem a body is that is refused, or was not read to its end.
func (t *tally) problem() (problemKind, string) {
	switch {
	case !t.stopped() && t.applied() > 0: // what a strict request cannot be checked for beforehand
		return problemSegmentsFull, fmt.Sprintf("record %d: %s; the records that are not rejected were applied", t.rejections[0].record, t.rejections[0].reason)
	case !t.stopped():
		kind := problemBadRequest
		if t.forbidden {
			kind = problemForbidden
		}
		return kind, fmt.Sprintf("record %d: %s; nothing was applied (rejected: %d of %d)", t.rejections[0].record, t.rejections[0].reason, t.rejected, t.number)
	case t.incomplete() > 0:
		return t.shortfall()
	case t.odd != nil:
		return problemUnknown, "the last records read may have been applied, or may yet be: it is safe to send the whole body again"
	case t.broken != nil:
		kind, detail := bodyProblem(t.broken)
		return kind, fmt.Sprintf("%s; of the %d records before, %s were applied, and it is safe to send them again", detail, t.number, t.counted(t.applied()))
	default:
		return problemBadRequest, fmt.Sprintf("record %d: %s; of the %d records before, %s were applied, and it is safe to send them again",
			t.number+1, t.fault.Text(), t.number, t.counted(t.applied()))
	}
}

// shortfall says what kind of problem it is that some records were not applied, or
// may not have been. 503 promises that nothing was: so it takes a body of which
// nothing was.
func (t *tally) shortfall() (problemKind, string) {
	kind, cause := problemNotApplied, ""
	switch {
	case t.unknown() > 0:
		kind = problemUnknown
	case t.applied() > 0:
		kind = problemPartly
	case t.counts[fsm.OutboxFull] > 0:
		kind = problemOutboxFull
	case t.memoryFull:
		kind = problemMemoryFull
	}
	if t.reason != "" {
		cause = t.reason + "; "
	}
	return kind, fmt.Sprintf("%sof the first %d records, %s were applied, %d were not, and of %d it is not known; the rest was not read: it is safe to send the whole body again",
		cause, t.number, t.counted(t.applied()), t.notApplied(), t.unknown())
}

// counted writes a number of memberships, with that word if it is not one of records too.
func (t *tally) counted(memberships uint64) string {
	if t.listed {
		return fmt.Sprint(memberships, " memberships")
	}
	return fmt.Sprint(memberships)
}
