package source

import "slices"

// statusFields are the fields of an object that have statuses.
type statusFields []*sieveColumn

// statusFieldsOf never returns nil, which stands for no object.
func statusFieldsOf(s sieve) statusFields {
	fields := statusFields{}
	for i := range s.columns {
		if c := &s.columns[i]; c.classOf != nil && len(fields) < absentWatchedMax {
			fields = append(fields, c)
		}
	}
	return fields
}

// unshared returns the fields that only one of two objects has.
func (s statusFields) unshared(other statusFields) []*sieveColumn {
	return slices.Concat(s.without(other), other.without(s))
}

func (s statusFields) without(other statusFields) (rest statusFields) {
	names := make(map[string]bool, len(other))
	for _, c := range other {
		names[c.plainName] = true
	}
	for _, c := range s {
		if !names[c.plainName] {
			rest = append(rest, c)
		}
	}
	return rest
}

// doubtOmitted takes a status for empty if either this object or the first one omits its field, because many programs leave out
// nulls. Statuses are compared only with the first of their column, so the objects between the two do not matter.
func (o *objects) doubtOmitted(r *rawRecord) {
	f := o.file
	if f.Notes == nil || r.unwanted || o.isCompared && len(o.omitted) == 0 || f.isMarkedRemoval(r) {
		return
	}
	if !o.isCompared {
		fields := statusFieldsOf(o.sieve)
		if f.Notes.firstObject == nil {
			f.Notes.firstObject = fields
		}
		o.omitted, o.isCompared = fields.unshared(f.Notes.firstObject), true
	}
	for _, c := range o.omitted {
		f.doubtStatus(r, c, "", f.leaves(r))
	}
}
