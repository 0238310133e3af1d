package tools

import "unicode/utf8"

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
