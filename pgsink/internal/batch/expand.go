package batch

import (
	"strings"

	"headcount/fsm"
	"headcount/pg/feed"
)

// Segments maps a segment's title and a user's ID to the membership's expiry.
type Segments map[string]map[string]int64

// Owns reports whether a user belonged to the shard at an entry.
type Owns func(entry uint64, id []byte) bool

// Expand replaces the changes of whole segments with deletions and puts of their members, so that they fold like any other
// records. known holds the segments as they are before the batch; Expand modifies it.
//
// The result ends before the first entry that changes an unknown segment, or that would bring the added records above
// recordsMax.
func (b Batch) Expand(known Segments, owns Owns, recordsMax int) Batch {
	x := expansion{segments: known, owns: owns, recordsLeft: recordsMax, watches: b.watches}
	expanded := Batch{watches: b.watches, expanded: ChangedSegments(b.Records)}
	for e, records := range b.All() {
		x.time, x.steps, x.changes = e.Time, nil, e.changes
		if !x.addEntry(e.Index, records) {
			break
		}
		e.records, e.steps, e.changes = len(x.records)-len(expanded.Records), x.steps, x.changes
		expanded.Records, expanded.Entries = x.records, append(expanded.Entries, e)
	}
	return expanded
}

// ChangedSegments returns the titles of the segments that records change whole, in their order.
func ChangedSegments(records []fsm.Record) (titles []string) {
	seen := map[string]bool{"": true} // what is only emptied has no With
	for _, r := range records {
		if !r.Op.IsWholeSegment() {
			continue
		}
		for _, title := range [...]string{Text(r.Segment), Text(r.With)} {
			if !seen[title] {
				seen[title], titles = true, append(titles, strings.Clone(title))
			}
		}
	}
	return titles
}

// expansion replays a batch on the segments that it changes whole, to know their members at each change.
type expansion struct {
	segments    Segments
	owns        Owns
	recordsLeft int          // for the records of further changes
	records     []fsm.Record // none of them about a whole segment

	watches feed.Watches
	time    int64       // of the entry that is being added
	steps   []feed.Step // of that entry
	changes []Change    // of that entry
}

// addEntry reports whether it could add all of the records. If not, the expansion is of no further use.
func (x *expansion) addEntry(index uint64, records []fsm.Record) bool {
	for _, r := range records {
		if !r.Op.IsWholeSegment() {
			x.add(r)
			x.steps = AppendSteps(x.steps, x.watches, x.time, r)
		} else if !x.addChange(index, r) {
			return false
		}
	}
	return true
}

func (x *expansion) addChange(index uint64, change fsm.Record) bool {
	ended, renamed := x.segments[Text(change.Segment)], x.segments[Text(change.With)]
	x.recordsLeft -= len(ended) + 2*len(renamed)
	if x.recordsLeft < 0 || ended == nil || renamed == nil && change.Op == fsm.OpReplace {
		return false
	}
	for _, title := range [...][]byte{change.Segment, change.With} {
		x.changes = append(x.changes, Change{Title: Text(title), Entry: index, Number: change.Number})
	}
	op := feed.Empty
	if change.Op == fsm.OpReplace {
		op = feed.Replace
	}
	for id := range ended {
		if id := []byte(id); x.owns(index, id) {
			x.add(fsm.Record{Op: fsm.OpDelete, ID: id, Segment: change.Segment})
			x.steps = x.watches.Append(x.steps, feed.Step{Op: op, ID: Text(id), Segment: Text(change.Segment), Time: x.time, Expiry: renamed[Text(id)]})
		}
	}
	for id, expiry := range renamed {
		if id := []byte(id); x.owns(index, id) {
			x.add(fsm.Record{Op: fsm.OpDelete, ID: id, Segment: change.With})
			x.add(fsm.Record{Op: fsm.OpPut, ID: id, Segment: change.Segment, Expiry: expiry})
			x.steps = x.watches.Append(x.steps, feed.Step{Op: feed.Empty, ID: Text(id), Segment: Text(change.With), Time: x.time})
			x.steps = x.watches.Append(x.steps, feed.Step{Op: feed.Replace, ID: Text(id), Segment: Text(change.Segment), Time: x.time, Expiry: expiry})
		}
	}
	return true
}

func (x *expansion) add(r fsm.Record) {
	x.records = append(x.records, r)
	id, members := Text(r.ID), x.segments[Text(r.Segment)]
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
