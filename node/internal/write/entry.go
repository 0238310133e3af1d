package write

import (
	"errors"
	"slices"
	"time"

	"headcount/fsm"
	"headcount/node/internal/fault"
	"headcount/raftgroup"
)

// entry encodes an entry in a buffer of its own: Raft keeps it.
func (p *proposer) entry(group []*submission) []byte {
	size := 16
	for _, s := range group {
		size += len(s.batch.Records) + fsm.OriginBytesMax + 40
	}
	entry := fsm.AppendBatchHeader(make([]byte, 0, size), p.Stamp())
	for _, s := range group {
		entry = fsm.AppendBatch(entry, s.batch)
	}
	return entry
}

func refuse(group []*submission, err error) {
	for _, s := range group {
		s.err = err
		close(s.done)
	}
}

// OutboxFull returns the refusal of a batch for which the outbox has no room.
func OutboxFull() error {
	return &fault.NotApplied{
		Reason:     "PostgreSQL is too far behind: the outbox of a shard is full (postgres.outbox_bytes_max), or the leader's disk has no room for it",
		RetryAfter: 5 * time.Second, OutboxFull: true,
	}
}

// settle tells the submitters of an entry what became of their batches.
func (p *proposer) settle(group []*submission, applied any, err error) {
	if err != nil {
		refuse(group, proposalError(err))
		return
	}
	result := applied.(fsm.Result)
	for i, s := range group {
		if result.Verdicts[i] == fsm.Refused {
			s.err = OutboxFull()
		} else if !p.answer(s, result.Index) {
			s.err = errors.New("a later batch of the same node was applied meanwhile")
		}
		close(s.done)
	}
}

// turnedAway refuses a batch that is not taken now. A batch that is applied already gets its answer instead: the previous
// leader may have ended between applying and answering.
func (p *proposer) turnedAway(s *submission) bool {
	why := p.Refusal(s.batch)
	if !s.due.IsZero() && time.Now().After(s.due) { // after a pause of the process, this may come before the timer of its context
		why = notProposed("its deadline has passed")
	}
	if why == nil {
		return false
	}
	if p.answer(s, 0) {
		s.Index = p.Machine.Index() // only now: an entry with an earlier attempt may have been in flight
	} else {
		s.err = why
	}
	close(s.done)
	return true
}

// answer tells what became of a batch, if it was applied, and is the last of its origin.
func (p *proposer) answer(s *submission, index uint64) (applied bool) {
	statuses, applied := p.Machine.AppendStatuses(nil, s.batch)
	if applied {
		s.Delivery = Delivery{Index: index, Statuses: statuses}
	}
	if slices.Contains(statuses, fsm.Erased) {
		s.setEnded(p.Machine.Ended(s.batch))
	}
	return applied
}

// proposalError marks the errors with which Raft says that the entry never entered
// the log. All others (leadership lost, shutdown) leave that open.
func proposalError(err error) error {
	if raftgroup.NotProposed(err) {
		return notProposed("%w", err)
	}
	return err
}
