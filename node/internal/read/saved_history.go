package read

import (
	"context"

	"headcount/fsm"
	"headcount/internal/saved"
	"headcount/node/internal/peers"
	"headcount/node/internal/replica"
)

// SavedHistory returns a saved audience's counts at the ticks in [from, to], from the notes of shard 0.
func (rd *Reader) SavedHistory(r Freshness, a *saved.Audience, from, to int64) (saved.History, error) {
	q := savedPeriod{a.Created, from, to, rd.Clock.Now()}
	return fresh(rd, r, func(c *core, least floor) (saved.History, error) {
		reply, err := savedHistoryQuery.ask(rd.ctx, rd, c.Shards[0], least.of(c.Shards[0]), q)
		return reply.Answer, err
	})
}

var savedHistoryQuery = query[savedPeriod, saved.History]{peers.KindSavedHistory, peers.AttemptTimeout, func(_ context.Context, _ *Reader, r *replica.Replica, q savedPeriod) (saved.History, error) {
	return q.in(r.Machine.History()), nil
}}

// savedPeriod asks for the history of the audience that was Created in a revision. The instants are Unix seconds.
type savedPeriod struct {
	Created       uint64
	From, To, Now int64
}

// in finds the history in the notes of ticks.
func (q savedPeriod) in(ticks []fsm.HistoryPoint) (h saved.History) {
	var before uint64 // the expression of the last point
	for i, tick := range ticks {
		asOf, counts := saved.ReadNote(tick.Note)
		count, defined := counts.Of(q.Created)
		awaited := i == len(ticks)-1 && q.Now-tick.At <= saved.LateSecondsMax
		switch {
		case tick.At < q.From || tick.At > q.To:
		case defined != 0:
			count.AsOf = asOf
			h.Points = append(h.Points, saved.Point{At: tick.At, Count: count, Defined: defined, Changed: before != 0 && before != defined})
		case before != 0 && !awaited:
			h.Gaps = append(h.Gaps, tick.At)
		}
		if defined != 0 {
			before = defined
		}
	}
	return h
}
