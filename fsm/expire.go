package fsm

// A membership whose bucket has ended leaves memory in three steps:
//
//	no longer counted   the next read         Machine.lockAt → moveReadWatermark
//	drained             the tick, an entry    replica.tick (package node) → Machine.Apply → applyTick → drain
//	swept               the entries after it  Machine.Apply → reclaim → table.Table.Sweep
//	                    or the replica alone  Machine.Reclaim → reclaim
//
// Only draining is replicated: the watermark, the counts, the digest. The read watermark depends
// on when this node was read last, and where a membership lies in the table, or whether a drained
// one is still there, differs between replicas. So no status, count or digest may depend on
// either: what is at or below the watermark is absent, swept or not.
//
// Tests: expire_test.go has each step, and the model tests compare them with a plain map.

// moveReadWatermark makes every segment's live count leave out the buckets up to this one,
// and no others. It is never below the watermark.
func (st *state) moveReadWatermark(to uint32) {
	if to == st.readWatermark {
		return
	}
	for _, s := range st.segments {
		if to > st.readWatermark {
			st.addLive(s, -s.histogram.Sum(st.histograms, st.readWatermark, to))
		} else {
			st.addLive(s, s.histogram.Sum(st.histograms, to, st.readWatermark))
		}
	}
	st.readWatermark = to
}

// applyTick drains what had expired at the scheduled instant and keeps the counts
// of that instant. A tick that is not above the last changes nothing but the time.
func (st *state) applyTick(t Tick) {
	st.setTime(max(st.time, t.Now, t.Scheduled))
	if t.Scheduled <= st.lastTick {
		return
	}
	st.lastTick = t.Scheduled
	st.drain(st.endedBucket(t.Scheduled))
	st.keepHistory(t.Scheduled)
}

// drain moves the watermark and subtracts the counts of the buckets up to it. It visits
// segments and buckets, no memberships.
func (st *state) drain(watermark uint32) {
	if watermark <= st.watermark {
		return
	}
	if st.readWatermark < watermark {
		st.moveReadWatermark(watermark)
	}
	for _, h := range st.halves() {
		h.drain(watermark)
	}
	st.setWatermark(watermark)
	st.memberSum -= st.sums.drop(watermark)
	st.emptied.drop(watermark)
	for _, s := range st.segments {
		st.drainSegment(s)
	}
	if st.suppressed != nil {
		st.drainSegment(st.suppressed)
	}
}

func (st *state) drainSegment(s *segment) {
	st.beforeChange(s)
	n := s.histogram.Drop(st.histograms, st.watermark)
	s.stored -= n
	st.members -= n
	if n > 0 || s.index.isStale(st.hints, s.stored) {
		st.sweep.want()
	}
	if s.stored == 0 {
		st.dropSegment(s)
	}
}
