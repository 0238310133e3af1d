package finding

import (
	"slices"
	"time"
)

const (
	// repairedAfter is how long a kept finding must be known to be absent. It covers the time that reports take, and
	// keeps a limit that is reached again and again from changing the document all the time.
	repairedAfter = 5 * time.Second
	// refreshSeconds is how much later an event must be to be written over a record that is shown anyway.
	refreshSeconds = 60
)

// Recorder decides how the cluster's [Records] change. Each Recorder serves one term of one leader of the cluster group.
type Recorder struct {
	absentSince map[key]time.Time
	resynced    uint64    // of the last evidence
	resyncedAt  time.Time // when that changed
}

// Evidence is what the leader knows at one moment.
type Evidence struct {
	Reported  []Finding // by all nodes that answer, merged
	ShardsLed bool      // every shard has a leader that has caught up, and reports
	AllHeard  bool      // every node answers
	Unsure    []Code    // see the Notices of a node
	Resynced  uint64    // changes with each resync that ends
}

// retired are the codes that only earlier releases report. Their records may be in a stored document.
var retired = []Code{"protected-empty", "exclusion-empty"}

// clears reports whether a record that no node reports may be removed. The record of a dismissed event only has to outlive the
// reports of that event.
func (e Evidence) clears(r Record) bool {
	kind := r.Code.Kind()
	switch {
	case slices.Contains(retired, r.Code):
		return true
	case !kind.Lasts: // it is from a later release
		return false
	case kind.Event:
		return r.Dismissed && e.AllHeard
	}
	return e.ShardsLed && !slices.Contains(e.Unsure, r.Code)
}

// Changes returns the changes that bring the records up to date with the evidence.
func (d *Recorder) Changes(records Records, e Evidence, now time.Time) (changes []Change) {
	if e.Resynced != d.resynced {
		d.resynced, d.resyncedAt = e.Resynced, now
	}
	for _, f := range e.Reported {
		if f.Code == ResyncNeeded && now.Sub(d.resyncedAt) < repairedAfter {
			continue // the report may be from before the resync, and nothing would end its record
		}
		r, kept := records.find(f)
		if f.Dismissible && (!kept || f.Latest > r.Latest && (r.Dismissed || f.Latest >= r.Latest+refreshSeconds)) {
			changes = append(changes, Change{Keep: &f})
		}
	}
	absentSince := make(map[key]time.Time)
	for _, r := range records {
		if r.isIn(e.Reported) || !e.clears(r) {
			continue
		}
		since, known := d.absentSince[r.key()]
		if !known {
			since = now
		}
		if absentSince[r.key()] = since; now.Sub(since) >= repairedAfter {
			changes = append(changes, Change{Clear: &Finding{Code: r.Code, Node: r.Node}})
		}
	}
	d.absentSince = absentSince
	return changes
}
