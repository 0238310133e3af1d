package source

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

const skippedTitlesMax = 100_000 // as many as a cluster can hold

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
	isSegment     bool
	exact         bool
	saysNo        func(value string) bool // nil: it is not watched
}

func (c *sieveColumn) tested() bool { return c.anyOf != nil || c.noneOf != nil }

// newSieve watches the columns whose names suggest a status, or all without a role if they are read anyway.
func (f *File) newSieve(names []string, at layout, all bool) sieve {
	s := sieve{file: f}
	for i, name := range slices.Concat(names, absent(f.whereColumns(), names)) {
		c := sieveColumn{name: name, at: i, isSegment: i == at[roleSegment], exact: i == at[roleID] && !f.LowerCase || i == at[roleSegment]}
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
func (s sieve) sift(r *rawRecord, cell func(at int) string) {
	for i := range s.columns {
		if c := &s.columns[i]; c.at < 0 {
			s.test(r, c, "")
		} else if c.tested() {
			s.test(r, c, trim(cell(c.at)))
		}
	}
	for i := 0; i < len(s.columns) && !r.unwanted; i++ {
		if c := &s.columns[i]; c.saysNo != nil && c.saysNo(valueOf(cell(c.at))) && !s.file.removes(r) {
			s.file.Notes.warnOfNo(c.name, valueOf(cell(c.at)))
			c.saysNo = nil
		}
	}
}

// test applies the conditions on one column. It refuses a record of which they cannot tell.
func (s sieve) test(r *rawRecord, c *sieveColumn, value string) {
	if r.mayHaveApostrophe {
		value = fromSheetText(value)
	}
	isError := isSheetError(value)
	day := strings.TrimSuffix(value, " 00:00:00") // a workbook does not tell a date from its midnight
	equals := func(given string) bool {
		return value == given || day == given || !c.exact && strings.EqualFold(value, given) || given == "" && noValue(value) && !isError
	}
	switch excluded := slices.ContainsFunc(c.noneOf, equals); {
	case !excluded && slices.ContainsFunc(c.anyOf, equals):
	case !excluded && (isError || isNested(value) || c.isSegment && strings.ContainsAny(value, s.file.Separators)):
		r.problem = fmt.Sprintf("its %q is %.100q, and --where compares only single values: correct the file, or choose the records when you write it", c.name, value)
	case excluded || c.anyOf != nil:
		r.unwanted, r.otherTitle = true, r.otherTitle || c.isSegment
	}
}

func isNested(value string) bool {
	return value != "" && (value[0] == '[' || value[0] == '{') && json.Valid([]byte(value))
}

// skip remembers the titles of a record that is not wanted, since a replacement leaves a segment without records alone.
func (f *File) skip(r *rawRecord) {
	if f.Notes == nil || r.otherTitle {
		return
	}
	p, quiet := &f.Notes.progress, File{Values: f.Values}
	if p.Skipped == nil {
		p.Skipped = map[string]bool{}
	}
	for _, title := range quiet.titles(new(Found), r, make([]string, 0, 1)) {
		if !p.Skipped[title] && len(p.Skipped) < skippedTitlesMax && nameProblem(roleSegment, title, false) == "" {
			p.Skipped[strings.Clone(title)] = true
		}
	}
}
