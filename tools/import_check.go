package tools

import "fmt"

// checks is what [importer.check] has counted.
type checks struct {
	trimmed  int // names that had spaces around them
	noExpiry int // records that the cluster gives one
}

// check prints what a source has to tell, and finds the problems that any source may have.
func (m *importer) check(f Found) Found {
	if f.Note != "" {
		m.bar.clear()
		fmt.Fprintln(m.o.Out, f.Note)
	}
	if f.Warning != "" {
		m.bar.clear()
		fmt.Fprintf(m.o.Out, "warning: %v\n", m.o.named(fmt.Errorf("%s: %s", f.Place, f.Warning)))
	}
	f.refuse(nameProblem(roleID, f.ID, f.Remove))
	f.refuse(nameProblem(roleSegment, f.Segment, f.Remove))
	if f.Problem == "" {
		m.trimmed += f.Trimmed
		if f.Expiry == 0 && !f.Remove {
			m.noExpiry++
		}
	}
	return f
}
