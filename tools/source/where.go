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
// without a role that may say no, or cause a [doubt].
type sieve struct {
	file    *File
	columns []sieveColumn
	rival   string // see [Notes.rivalOfID]
}

type sieveColumn struct {
	name          string
	at            int      // -1: the table lacks it
	anyOf, noneOf []string // of the conditions
	isSegment     bool
	exact         bool
	saysNo        func(value string) bool  // nil: it is not watched
	classOf       func(value string) class // see [classifier]; nil: it has no statuses
	mayBeUser     bool                     // if it holds an address, since the ID is bare
	looked        int                      // at so many values
}

// isWatched reports whether the column's values may cause a warning or a doubt.
func (c *sieveColumn) isWatched() bool { return c.saysNo != nil || c.classOf != nil || c.mayBeUser }

func (c *sieveColumn) tested() bool { return c.anyOf != nil || c.noneOf != nil }

// newSieve watches the columns whose names suggest a status, or all without a role if they are read anyway.
func (f *File) newSieve(names []string, at layout, all bool) sieve {
	s, hasBareID := sieve{file: f}, f.hasBareID(names, at)
	if hasBareID {
		s.rival = f.Notes.rivalOfID(names, at)
	}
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
			traits := f.Notes.traitsOf(name)
			c.saysNo, c.classOf = traits.saysNo, traits.classOf
			if c.saysNo == nil && (all || c.tested()) {
				c.saysNo = isRefusal
			}
			if c.classOf != nil && len(f.Columns) > 0 && at[roleID] >= 0 && f.RemoveIf == nil && marksRecords(name) { // see [File.checkMeantForAll]
				c.classOf = nil
			}
			c.mayBeUser = hasBareID && (f.isStrict() || all && f.Notes.wants(warnBareID))
		}
		if c.tested() || c.isWatched() {
			s.columns = append(s.columns, c)
		}
	}
	return s
}

// tested returns the positions of the columns that have conditions, and fails if one is not among the names.
func (s sieve) tested(names []string) (positions []int, err error) {
	for _, c := range s.columns {
		if c.at < 0 {
			return nil, fmt.Errorf("there is no column %q among %.200q, and nothing from the file was posted: correct --where", c.name, names)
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
	if r.unwanted {
		return
	}
	if s.rival != "" && (s.file.isStrict() || s.file.Notes.wants(warnBareID)) {
		s.file.doubtBareID(r, s.rival)
	}
	for i := range s.columns {
		if c := &s.columns[i]; c.isWatched() {
			s.watch(r, c, valueOf(cell(c.at)))
		}
	}
}

// watch looks at a value of a column that no condition chooses by.
func (s sieve) watch(r *rawRecord, c *sieveColumn, value string) {
	f := s.file
	if c.saysNo != nil && c.saysNo(value) && !f.removes(r) {
		f.Notes.warnOfNo(c.name, value)
		c.saysNo = nil
	}
	if c.classOf != nil && (f.isStrict() && f.removes(r) || f.Notes.wants(warnStatuses) && !f.removes(r) && !slices.Contains(f.Notes.saidNo, c.name)) {
		f.doubtStatus(r, c, value)
	}
	if c.mayBeUser && isAddress(value) && !strings.Contains(r.texts[roleID], "@") {
		f.doubtBareID(r, c.name)
		c.mayBeUser = false
	}
	if c.looked++; c.looked == unreadValuesMax && !f.isStrict() {
		c.mayBeUser = false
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
