package tools

import "unicode/utf8"

// checks is what [importer.check] has counted.
type checks struct {
	trimmed  int // names that had spaces around them
	noExpiry int // records that the cluster gives one
}

// check finds the problem that any source may have.
func (m *importer) check(f Found) Found {
	if f.Problem == "" && !(utf8.ValidString(f.ID) && utf8.ValidString(f.Segment)) {
		f.Problem = problemNotUTF8
	}
	if f.Problem == "" {
		m.trimmed += f.Trimmed
		if f.Expiry == 0 && !f.Remove {
			m.noExpiry++
		}
	}
	return f
}
