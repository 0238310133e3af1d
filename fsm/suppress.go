package fsm

import "headcount/fsm/internal/table"

// suppressionsMax bounds the suppressed users of a shard: some 13 MB.
const suppressionsMax = 1_000_000

// A suppression is a membership of one more segment, which has no title and is in no count: so it
// ends with its bucket, is drained by ticks, and is in snapshots and digests like all others.

// suppress ends the user's memberships and refuses new ones until expiry, or longer if the user is
// suppressed for longer already.
func (st *state) suppress(u *upcoming) (s Status, isNews bool) {
	bucket, inReach := u.bucketOfPut()
	if !inReach {
		return OutOfRange, false
	}
	if u.record.Expiry > st.time {
		if st.suppressed == nil {
			st.name(st.newSegment(titleDigest("")), "")
		}
		var p table.Place
		switch st.tableOf(u.key).Find(&p, u.key, st.suppressed.number); {
		case p.Bucket > st.watermark:
			if p.Bucket < bucket {
				st.move(st.suppressed, &p, bucket)
			}
		case st.suppressed.stored >= suppressionsMax:
			return SuppressionsFull, false
		default:
			st.hold(st.suppressed, &p, bucket)
		}
	}
	return st.erase(u.key), true
}

func (st *state) isSuppressed(k table.Key) bool {
	var p table.Place
	st.tableOf(k).Find(&p, k, st.suppressed.number)
	return p.Bucket > st.current
}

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
