package fsm

// The load ops bring into a shard what was read from PostgreSQL, so PostgreSQL does not hear of them. Members are
// loaded into a draft, which is an ordinary segment until it takes the place of another.
//
// What was read is right only if the shard has had no write since: loading it would undo an erasure, or drop a new
// member. So each record has the index up to which PostgreSQL had the shard when it was read, and is refused as Outdated
// once there is a later entry for PostgreSQL, or a split. That needs no state of its own.

// isOutdated reports whether the shard has changed after an index in a way that PostgreSQL must know. news is what the
// present entry has for it so far.
func (st *state) isOutdated(index uint64, news *outboxEntry) bool {
	cuts := st.lineage.cuts
	return news.rows > 0 || st.outbox.last() > index || len(cuts) > 0 && cuts[len(cuts)-1].index > index
}

// load applies a record with a load op.
func (st *state) load(u *upcoming, news *outboxEntry) (s Status) {
	switch op := u.record.Op; {
	case st.isOutdated(u.record.Number, news), op.hasHash() && !st.lineage.had(u.key, len(st.lineage.cuts)):
		return Outdated
	case op == OpLoadMember:
		s, _ = st.put(u)
	case op == OpLoadSuppression:
		s = st.suppress(u)
	case op == OpLoadLifted:
		s = st.unsuppress(u.key)
		if u.record.Expiry > st.time {
			s = st.suppress(u)
		}
	default:
		s = st.loadSegment(u.record.Segment, u.record.With)
	}
	return s
}

// loadSegment puts a draft in the place of a segment. A draft does not count against the limit of segments until then.
func (st *state) loadSegment(title, draft []byte) Status {
	isNew := st.segments[string(title)] == nil && st.segments[string(draft)] != nil
	if isNew && uint64(len(st.segments)-len(st.drafts)) > st.settings.SegmentsMax {
		return SegmentsFull
	}
	st.takePlace(title, draft)
	return Replaced
}
