package finding

import "slices"

// Record is a finding that the cluster keeps. It is part of the cluster's document, whose readers refuse a field that
// they do not know: a new field of [Finding] needs a new node version, unless no record has it, as with Cause.
type Record struct {
	Finding
	Dismissed bool `json:"dismissed,omitempty"` // with all events up to Latest
}

// Records are immutable, and have at most one record for each code and node.
//
//	none ── a node reports it ──> shown ── an operator ──> dismissed ── a later event ──> shown
//	shown or dismissed ── it is repaired ──> none
type Records []Record

// Change is an update to [Records] that stores, dismisses or clears one finding. Exactly one field is set. Applying a Change
// is idempotent.
type Change struct {
	Keep    *Finding `json:"keep,omitempty"`
	Dismiss *Finding `json:"dismiss,omitempty"`
	Clear   *Finding `json:"clear,omitempty"`
}

func (all Records) find(f Finding) (Record, bool) {
	if i := slices.IndexFunc(all, func(r Record) bool { return r.key() == f.key() }); i >= 0 {
		return all[i], true
	}
	return Record{}, false
}

func (all Records) without(f Finding) Records {
	return slices.DeleteFunc(slices.Clone(all), func(r Record) bool { return r.key() == f.key() })
}

// Apply returns the records after a change.
func (all Records) Apply(c Change) Records {
	switch {
	case c.Keep != nil:
		f := *c.Keep
		if r, kept := all.find(f); kept && f.Latest <= r.Latest {
			return all
		} else if kept && r.Dismissed {
			f.Since = f.Latest
		} else if kept {
			f.Since = r.Since
		}
		return append(all.without(f), Record{Finding: f})
	case c.Dismiss != nil:
		if r, kept := all.find(*c.Dismiss); kept && r.Latest > c.Dismiss.Latest {
			return all // the operator has not seen that event
		}
		return append(all.without(*c.Dismiss), Record{Finding: *c.Dismiss, Dismissed: true})
	case c.Clear != nil:
		return all.without(*c.Clear)
	}
	return all
}

// DismissAll returns the records with all of one code dismissed.
func (all Records) DismissAll(code Code) Records {
	all = slices.Clone(all)
	for i := range all {
		all[i].Dismissed = all[i].Dismissed || all[i].Code == code
	}
	return all
}

// Show returns the findings to display: those that the nodes report and those in the records, except the dismissed ones.
func (all Records) Show(reported []Finding) []Finding {
	var shown []Finding
	for _, f := range reported {
		switch r, kept := all.find(f); {
		case kept && !r.Dismissed && f.Cause != "": // it had a cause of its own, which nobody has seen end
			f = r.withStoredTitles()
		case f.Cause != "" && !Has(reported, f.Cause): // one report is older than the other
			continue
		case !kept:
		case !r.Dismissed: // the process that reports it may be younger than the last event
			f.Since, f.Latest = r.Since, max(f.Latest, r.Latest)
		case f.Latest > r.Latest:
			f.Since = f.Latest
		default:
			continue
		}
		shown = append(shown, f)
	}
	for _, r := range all {
		if !r.Dismissed && !r.isIn(reported) {
			shown = append(shown, r.withStoredTitles())
		}
	}
	if Has(shown, MemoryFull) { // "before writes are refused" would contradict it
		shown = slices.DeleteFunc(shown, func(f Finding) bool { return f.Code == MemoryLow })
	}
	return traced(Merge(shown))
}

func (r Record) isIn(list []Finding) bool {
	return slices.ContainsFunc(list, func(f Finding) bool { return f.key() == r.key() })
}
