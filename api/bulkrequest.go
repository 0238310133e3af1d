package api

import (
	"strings"
	"time"

	"headcount/api/internal/bulk"
	"headcount/api/internal/decode"
	"headcount/api/internal/problem"
)

// postMany writes the records of a bulk body, whose beginning is in x.text.
func (x *exchange) postMany(newFramer func() decode.Framer) {
	s := x.server
	if !s.bulkSlots.take() {
		x.problem(problem.NotApplied, "too many bulk requests are being read at once: repeat it")
		return
	}
	defer s.bulkSlots.release()
	x.body.Again = x.text
	b := s.bulks.Get().(*bulk.Reader)
	request := bulk.Request{
		Body: &x.body, Declared: x.body.Declared(), NewFramer: newFramer, Who: x.who, Strict: x.asked.Strict, Expiries: x.expiries,
		Order: s.order(x.asked.OrderBy), Upload: x.asked.Upload,
		// Committing the chunk before took time that the client is not to blame
		// for. Without a connection there is no deadline, and nothing to set.
		BeforeChunk: func() { _ = x.ctx.SetReadDeadline(time.Now().Add(s.options.ReadTimeout)) },
	}
	var outcome bulk.Outcome
	if request.Strict {
		outcome = b.Run(request, nil)
		x.body.Rewind()
	}
	if outcome.Problem.Status == 0 {
		outcome = b.Run(request, x)
	}
	read, causes := outcome.Records()
	s.rejected.Read.Add(read)
	s.rejected.Add(causes, x.who.Name)
	x.tellLateMax()
	x.setVersion(outcome.Reached)
	x.overstepped = outcome.Forbidden
	if outcome.Odd != nil {
		s.logger.Error("the service failed in an unforeseen way", "route", x.route.pattern, "error", outcome.Odd)
	}
	if outcome.Problem.Status == 0 {
		x.scratch = append(outcome.AppendMembers(append(x.scratch[:0], '{')), '}')
		x.replyScratch(200)
		if s.throttling != nil {
			additions := outcome.Additions()
			x.delay = replyDelay{s.throttling.Throttle(outcome.Reached, additions), additions}
		}
	} else {
		x.problemWith(outcome.Problem, outcome.Detail, outcome.RetryAfter, outcome.AppendMembers([]byte{','}))
	}
	if titles, deleted, absent := outcome.Removals(); deleted+absent > 0 {
		x.subject, x.details = strings.Join(titles, ","), append(x.details, "deleted", deleted, "absent", absent)
		x.auditAs("remove", x.ctx.Response.StatusCode())
	}
	s.bulks.Put(b) // only one that did not panic is used again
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
