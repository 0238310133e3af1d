package fsm

import (
	"time"

	"headcount/fsm/internal/order"
	"headcount/fsm/internal/table"
	"headcount/internal/record"
)

// Two rules make an erasure hold, once [Settings.HoldsErasures] is set:
//
//   - An opt-out, which is a membership of a protected segment, becomes a suppression when an erasure ends it or keeps it
//     out. So the order in which the two arrive makes no difference.
//   - The order store remembers when each user was erased. A put that its sender took before that is Superseded.

// takenMargin is by how many seconds the clock of [Record.Taken] may be ahead of the log's.
const takenMargin = 1

// Ended describes the memberships that one erasure has ended. It is not replicated: each replica that applies the erasure
// computes it, and keeps it beside the statuses of the batch. So it survives a change of leader, but is not in snapshots.
type Ended struct {
	Memberships   int    // how many counted memberships ended, without those in the drafts of uploads
	Excluded      string // the first, in sort order, of their unprotected titles that an audience excludes; "": there is none
	OptedOutUntil int64  // when the last of those in protected segments would have expired; 0: there is none
}

// NoteExcluded sets the function that an erasure calls to learn whether an audience excludes a title: see [Ended.Excluded].
// isExcluded runs under the machine's lock. Call NoteExcluded before the first entry is applied.
func (m *Machine) NoteExcluded(isExcluded func(title string) bool) { m.isExcluded = isExcluded }

// Ended returns an [Ended] for each record of the batch whose status is [Erased], in the order of the records. It returns nil
// if this replica has not applied the batch itself, or if the batch is not the last of its origin.
func (m *Machine) Ended(b Batch) []Ended {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if st := m.mu.state; st.seen(b) == Repeated {
		return st.origins[b.Origin].ended
	}
	return nil
}

// erase applies an [OpErase] or an [OpSuppress], and leaves in its place the record that the outbox gets for it.
func (st *state) erase(u *upcoming) (s Status, isNews bool) {
	ended := st.membershipsOf(u.key)
	if ended.OptedOutUntil > u.record.Expiry {
		st.turnIntoSuppression(u, ended.OptedOutUntil)
	}
	if u.record.Op == OpErase {
		st.endMemberships(u.key)
	} else if s = st.suppress(u); s != Erased {
		return s, false
	}
	st.ended = append(st.ended, ended)
	return Erased, true
}

// membershipsOf describes what an erasure of the user would end.
func (st *state) membershipsOf(k table.Key) (ended Ended) {
	var some [64]table.Membership
	for _, x := range st.tableOf(k).AppendRow(some[:0], k) {
		s := st.segmentOf(x, st.current)
		if s == nil || st.drafts[s.title] {
			continue
		}
		ended.Memberships++
		switch {
		case st.settings.Protected.Has(s.title):
			ended.OptedOutUntil = max(ended.OptedOutUntil, st.expiryOf(x.Bucket))
		case (ended.Excluded == "" || s.title < ended.Excluded) && st.isExcluded != nil && st.isExcluded(s.title):
			ended.Excluded = s.title
		}
	}
	return ended
}

// endMemberships ends the user's memberships, and remembers that for the puts that are still on their way.
func (st *state) endMemberships(k table.Key) {
	st.markErased(k)
	st.tableOf(k).RemoveOfUser(k, func(x table.Membership) bool {
		s := st.segmentOf(x, st.watermark)
		if s != nil {
			st.end(s, x)
		}
		return s != nil
	})
	for _, up := range st.uploads {
		up.tally.Erasures++
		st.addTombstone(up.erased, k)
	}
}

func (st *state) markErased(k table.Key) {
	var at int64
	if st.settings.HoldsErasures {
		at = st.time
		if st.order == nil {
			st.order = order.New(st.time)
			st.order.SetWindow(uint32(record.DefaultOrderWindow / time.Second))
		}
	}
	if st.order != nil {
		st.order.Mark(orderKey(k, nil), at)
	}
}

// erasedAt returns when the user was last erased, if that was within the window.
func (st *state) erasedAt(k table.Key) (at int64, wasErased bool) {
	if st.order == nil {
		return 0, false
	}
	return st.order.Marked(func() order.Key { return orderKey(k, nil) })
}

// applyTaken applies a put with [Record.Taken], and leaves in its place the record that the outbox gets for it.
func (st *state) applyTaken(u *upcoming, news *outboxEntry) (s Status, isNews bool) {
	taken := u.record.Taken
	u.record.Taken = 0
	if at, wasErased := st.erasedAt(u.key); wasErased && taken <= at+takenMargin {
		return st.supersede(u, news)
	}
	return st.applyRecord(u, news)
}

// supersede applies a put as if it had come before its user's erasure. The exception is an opt-out of a user who is back.
func (st *state) supersede(u *upcoming, news *outboxEntry) (s Status, isNews bool) {
	if !st.isOptOut(u) {
		return Superseded, false
	}
	// A suppression would end what was written since the erasure. Without room for one, keeping the ID beats losing the opt-out.
	if st.membershipsOf(u.key).Memberships > 0 || !st.maySuppress(u.key) {
		return st.applyRecord(u, news)
	}
	st.turnIntoSuppression(u, u.record.Expiry)
	return Superseded, st.suppress(u) == Erased
}

// isOptOut reports whether a put would add its user to a protected segment.
func (st *state) isOptOut(u *upcoming) bool {
	return u.record.Expiry > st.time && st.settings.Protected.Has(string(u.record.Segment))
}

// turnIntoSuppression replaces a record with one that suppresses its user.
func (st *state) turnIntoSuppression(u *upcoming, until int64) {
	u.record = Record{Op: OpSuppress, ID: u.record.ID, Expiry: until}
	u.bucket, u.inReach = st.bucketOf(until)
}
