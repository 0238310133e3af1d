package fsm

import "headcount/fsm/internal/table"

// suppressionsMax bounds the suppressed users of a shard: some 13 MB.
const suppressionsMax = 1_000_000

// A suppression is a membership of one more segment, which has no title and is in no count: so it
// ends with its bucket, is drained by ticks, and is in snapshots and digests like all others.

// suppress ends the user's memberships and refuses new ones until the record's expiry, or longer if the user is
// suppressed for longer already.
func (st *state) suppress(u *upcoming) Status {
	st.extended = true
	bucket, inReach := u.bucketOfPut()
	if !inReach {
		return OutOfRange
	}
	if u.record.Expiry > st.time {
		if !st.maySuppress(u.key) {
			return SuppressionsFull
		}
		if st.suppressed == nil {
			st.name(st.newSegment(titleDigest("")), "")
		}
		var p table.Place
		st.tableOf(u.key).Find(&p, u.key, st.suppressed.number)
		if p.Bucket <= st.watermark {
			st.hold(st.suppressed, &p, bucket)
		} else if p.Bucket < bucket {
			st.move(st.suppressed, &p, bucket)
		}
	}
	st.endMemberships(u.key)
	return Erased
}

// maySuppress reports whether the shard has room for the user's suppression, or stores one already.
func (st *state) maySuppress(k table.Key) bool {
	return st.suppressed == nil || st.suppressed.stored < suppressionsMax || st.suppressionBucket(k) > st.watermark
}

// keepOut applies a put of a suppressed user. An opt-out that would outlast the suppression extends it.
func (st *state) keepOut(u *upcoming, bucket uint32) (s Status, isNews bool) {
	if u.record.Op != OpPut || bucket <= st.suppressionBucket(u.key) || !st.isOptOut(u) {
		return Suppressed, false
	}
	st.turnIntoSuppression(u, u.record.Expiry)
	return Suppressed, st.suppress(u) == Erased
}

// suppressionBucket returns the bucket in which the user's stored suppression ends, 0 if there is none.
func (st *state) suppressionBucket(k table.Key) uint32 {
	var p table.Place
	st.tableOf(k).Find(&p, k, st.suppressed.number)
	return p.Bucket
}

func (st *state) isSuppressed(k table.Key) bool { return st.suppressionBucket(k) > st.current }

// unsuppress ends the user's suppression. The status is [Deleted] or [Absent].
func (st *state) unsuppress(k table.Key) Status {
	if st.suppressed == nil {
		return Absent
	}
	var p table.Place
	st.tableOf(k).Find(&p, k, st.suppressed.number)
	stored := p.Bucket
	if stored > st.watermark {
		st.tableOf(k).Remove(&p)
		st.end(st.suppressed, p.Membership)
	}
	if stored <= st.current {
		return Absent
	}
	return Deleted
}
