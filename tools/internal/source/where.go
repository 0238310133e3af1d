package source

import (
	"fmt"
	"slices"
	"strings"
)

// Condition compares a column with a value. Case matters only for the ID and the segment, and an empty value stands for
// a null too. A record must equal one of the values that are given for a column, and none of those with Not.
type Condition struct {
	Column, Value string
	Not           bool
}

func (f *File) whereColumns() (names []string) {
	for _, c := range f.Where {
		names = append(names, c.Column)
	}
	return names
}

// sieve looks at the columns of a table that tell whether a record should be imported: those of [File.Where], and those
// without a role that may say no.
type sieve struct {
	file    *File
	columns []sieveColumn
}

type sieveColumn struct {
	name          string
	at            int      // -1: the table lacks it
	anyOf, noneOf []string // of the conditions
	exact         bool
	saysNo        func(value string) bool // nil: it is not watched
}

func (c *sieveColumn) tested() bool { return c.anyOf != nil || c.noneOf != nil }

// newSieve watches the columns whose names suggest a status, or all without a role if they are read anyway.
func (f *File) newSieve(names []string, at layout, all bool) sieve {
	s := sieve{file: f}
	for i, name := range slices.Concat(names, absent(f.whereColumns(), names)) {
		c := sieveColumn{name: name, at: i, exact: i == at[roleID] || i == at[roleSegment]}
		for _, condition := range f.Where {
			if condition.Column == name && condition.Not {
				c.noneOf = append(c.noneOf, condition.Value)
			} else if condition.Column == name {
				c.anyOf = append(c.anyOf, condition.Value)
			}
		}
		if i >= len(names) {
			c.at = -1
		} else if c.anyOf == nil && !slices.Contains(at[:], i) && f.Notes != nil {
			c.saysNo = f.Notes.wayToSayNo(name)
			if c.saysNo == nil && (all || c.tested()) {
				c.saysNo = isRefusal
			}
		}
		if c.tested() || c.saysNo != nil {
			s.columns = append(s.columns, c)
		}
	}
	return s
}

// tested returns the positions of the columns that have conditions, and fails if one is not among the names.
func (s sieve) tested(names []string) (positions []int, err error) {
	for _, c := range s.columns {
		if c.at < 0 {
			return nil, fmt.Errorf("there is no column %q among %.200q, and nothing of the file was posted: correct --where", c.name, names)
		} else if c.tested() {
			positions = append(positions, c.at)
		}
	}
	return positions, nil
}

// sift marks a record that does not meet the conditions, and warns of one that does and says no.
func (s sieve) sift(r *record, cell func(at int) string) {
	for i := range s.columns {
		c, value := &s.columns[i], ""
		if c.at >= 0 && c.tested() {
			value = trim(cell(c.at))
		}
		equals := func(given string) bool {
			return value == given || !c.exact && strings.EqualFold(value, given) || given == "" && noValue(value)
		}
		if c.anyOf != nil && !slices.ContainsFunc(c.anyOf, equals) || slices.ContainsFunc(c.noneOf, equals) {
			r.unwanted = true
		}
	}
	for i := 0; i < len(s.columns) && !r.unwanted && !s.file.unwanted; i++ {
		if c := &s.columns[i]; c.saysNo != nil && c.saysNo(valueOf(cell(c.at))) && !s.file.removes(r) {
			s.file.Notes.warnOfNo(c.name, valueOf(cell(c.at)))
			c.saysNo = nil
		}
	}
}
