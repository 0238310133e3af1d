package fsm_test

import (
	"math"
	"slices"

	"headcount/fsm"
)

// load does what the ordinary op would, unless PostgreSQL has more to hear than it had when it was read.
func (m *model) load(r fsm.Record, heard *news) (status fsm.Status) {
	m.extended = true
	if m.lastNews > r.Number || len(heard.records) > 0 {
		return fsm.Outdated
	}
	segment, with := string(r.Segment), string(r.With)
	if r.Op == fsm.OpLoadSegment {
		if titles := m.titles(); !titles[segment] && titles[with] && uint64(len(titles)-1) >= m.settings.SegmentsMax {
			return fsm.SegmentsFull
		}
		m.takePlace(segment, with)
		return fsm.Replaced
	}
	id := modelIDs[slices.IndexFunc(modelIDs, func(id string) bool { return fsm.HashUser(m.hashKey, []byte(id)) == fsm.UserHash(r.ID) })]
	if r.Op == fsm.OpLoadLifted {
		if status = m.unsuppress(id); r.Expiry <= m.time {
			return status
		}
	}
	if r.Op == fsm.OpLoadMember {
		status, _ = m.put(membership{id, segment}, r.Expiry, r.Expiry == fsm.NeverLoaded, math.MaxUint64)
	} else {
		reported := m.erased // a load reports no erasure
		status, _ = m.suppress(id, r.Expiry, r.Expiry == fsm.NeverLoaded)
		m.erased = reported
	}
	return status
}

// drawLoads returns a batch of loads, most of which are up to date.
func (tr *modelRun) drawLoads() (records []fsm.Record) {
	read := pick(tr.draw, []uint64{tr.model.lastNews, tr.model.index, tr.model.index, max(tr.model.lastNews, 1) - 1})
	segment := pick(tr.draw, modelTitles)
	if tr.draw.below(3) == 0 {
		return []fsm.Record{loadSegment(segment, pick(tr.draw, modelTitles), read)}
	}
	for range 1 + tr.draw.below(4) {
		id := pick(tr.draw, modelIDs)
		hash := fsm.HashUser(tr.config.HashKey, []byte(id))
		r := fsm.Record{Op: fsm.OpLoadMember, ID: hash[:], Segment: []byte(segment), Expiry: tr.drawExpiry(membership{id, segment}), Number: read}
		if tr.draw.below(4) == 0 {
			r.Op, r.Segment = pick(tr.draw, []fsm.Op{fsm.OpLoadSuppression, fsm.OpLoadLifted}), nil
		}
		records = append(records, r)
	}
	return records
}

func loadSegment(title, draft string, read uint64) fsm.Record {
	return fsm.Record{Op: fsm.OpLoadSegment, Segment: []byte(title), With: []byte(draft), Number: read}
}
