package pgsink

import (
	"context"
	"fmt"
	"strings"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/pgurl"
)

// expandSegmentsMax bounds the segments that are read for one batch, each in a round trip.
const expandSegmentsMax = 1_000

// expand replaces the changes of whole segments in a batch with deletions and puts of their members, so that
// they fold like any other rows. The cursor must be just before the batch.
//
// It returns the entries before the first one for which that would take too much memory, or leave the
// quarantine wrong. There may be none: that entry needs a [sweep].
func (r *run) expand(ctx context.Context, cursor place, b batch) (batch, error) {
	titles := b.changedSegments()
	known, err := r.readSmallSegments(ctx, cursor, titles[:min(len(titles), expandSegmentsMax)])
	if err != nil {
		return batch{}, fmt.Errorf("list the members of small segments: %w", err)
	}
	x := expansion{segments: known, owns: r.outbox.Owns, room: r.rowsMax, watches: r.watches}
	var expanded batch
	for _, e := range b.entries {
		var one batch
		one, b = b.cut(1)
		x.time, x.steps = e.time, nil
		if !x.addEntry(e.index, one.records) {
			break
		}
		e.records, e.steps = len(x.records)-len(expanded.records), x.steps
		expanded = batch{x.records, append(expanded.entries, e)}
	}
	return expanded, nil
}

// changedSegments returns the titles of the segments that the batch changes whole, in log order.
func (b batch) changedSegments() (titles []string) {
	seen := map[string]bool{"": true} // what is only emptied has no With
	for _, r := range b.records {
		if !r.Op.IsWholeSegment() {
			continue
		}
		for _, title := range [...]string{text(r.Segment), text(r.With)} {
			if !seen[title] {
				seen[title], titles = true, append(titles, strings.Clone(title))
			}
		}
	}
	return titles
}

// segments has expiries by title and ID.
type segments map[string]map[string]int64

const (
	sqlSomeMembers = sqlMembers + ` LIMIT $2`

	sqlQuarantinedSegments = `
SELECT DISTINCT segment FROM quarantine WHERE segment = ANY ($1::bytea[])`

	sqlAlsoChunked = ` UNION SELECT convert_to(segment, 'UTF8') FROM headcount_drafts WHERE expiries IS NOT NULL`
)

// readSmallSegments reads the segments in order. It stops at one that has chunks or rows in the quarantine, or more than
// [sweepRows], or with which all would have more than a flush, or whose title the database cannot store.
func (r *run) readSmallSegments(ctx context.Context, cursor place, titles []string) (segments, error) {
	tx, err := r.beginListing(ctx, cursor)
	if err != nil {
		return nil, err
	}
	defer pgurl.End(tx.Rollback)
	quarantined := make(map[string]bool)
	var title []byte
	sql := sqlQuarantinedSegments
	if r.hasDrafts.Load() {
		sql += sqlAlsoChunked
	}
	err = r.sink.forEachRow(ctx, tx, sql, []any{asBytes(titles)}, []any{&title}, func() { quarantined[string(title)] = true })
	if err != nil {
		return nil, err
	}
	small, room := make(segments), r.rowsMax
	for _, title := range titles {
		if quarantined[title] {
			break
		}
		var m member
		found, rowsMax := make(map[string]int64), min(room, sweepRows)
		err := r.sink.forEachRow(ctx, tx, sqlSomeMembers, []any{title, rowsMax + 1}, []any{&m.id, &m.expiry}, func() { found[m.id] = m.expiry })
		if unstorable(err) {
			break
		}
		if err != nil {
			return nil, err
		}
		if len(found) > rowsMax {
			break
		}
		small[title], room = found, room-len(found)
	}
	return small, nil
}

// expansion replays a batch on the segments that it changes whole, to know their members at each change.
type expansion struct {
	segments segments
	owns     func(entry uint64, id []byte) bool
	room     int          // for the records of further changes
	records  []fsm.Record // none of them about a whole segment

	watches feed.Watches
	time    int64       // of the entry that is being added
	steps   []feed.Step // of the same
}

// addEntry reports whether it could add all of the records. If not, the expansion is of no further use.
func (x *expansion) addEntry(index uint64, records []fsm.Record) bool {
	for _, r := range records {
		if !r.Op.IsWholeSegment() {
			x.add(r)
			x.steps = appendSteps(x.steps, x.watches, x.time, r)
		} else if !x.addChange(index, r) {
			return false
		}
	}
	return true
}

func (x *expansion) addChange(index uint64, change fsm.Record) bool {
	ended, renamed := x.segments[text(change.Segment)], x.segments[text(change.With)]
	x.room -= len(ended) + 2*len(renamed)
	if x.room < 0 || ended == nil || renamed == nil && change.Op == fsm.OpReplace {
		return false
	}
	op := feed.Empty
	if change.Op == fsm.OpReplace {
		op = feed.Replace
	}
	for id := range ended {
		if id := []byte(id); x.owns(index, id) {
			x.add(fsm.Record{Op: fsm.OpDelete, ID: id, Segment: change.Segment})
			x.steps = x.watches.Append(x.steps, feed.Step{Op: op, ID: text(id), Segment: text(change.Segment), Time: x.time, Expiry: renamed[text(id)]})
		}
	}
	for id, expiry := range renamed {
		if id := []byte(id); x.owns(index, id) {
			x.add(fsm.Record{Op: fsm.OpDelete, ID: id, Segment: change.With})
			x.add(fsm.Record{Op: fsm.OpPut, ID: id, Segment: change.Segment, Expiry: expiry})
			x.steps = x.watches.Append(x.steps, feed.Step{Op: feed.Empty, ID: text(id), Segment: text(change.With), Time: x.time})
			x.steps = x.watches.Append(x.steps, feed.Step{Op: feed.Replace, ID: text(id), Segment: text(change.Segment), Time: x.time, Expiry: expiry})
		}
	}
	return true
}

func (x *expansion) add(r fsm.Record) {
	x.records = append(x.records, r)
	id, members := text(r.ID), x.segments[text(r.Segment)]
	switch {
	case r.Op == fsm.OpErase:
		for _, members := range x.segments {
			delete(members, id)
		}
	case r.Op == fsm.OpDelete:
		delete(members, id)
	case members != nil:
		members[id] = max(members[id], r.Expiry)
	}
}
