package source

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"headcount/internal/csvsafe"
)

const titlesKeptMax = 100_000 // as many as a cluster can hold

const (
	addressesLookedMax = 100 // values of one column, before it is taken to have no addresses
	absentWatchedMax   = 100 // columns that are watched beyond the end of a short row, or in an object that lacks them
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
// without a role that may cause a doubt.
type sieve struct {
	file    *File
	columns []sieveColumn
	tests   []int  // the columns that have conditions
	idName  string // of the column of the ID
	rival   string // see [Notes.rivalOfID]
}

type sieveColumn struct {
	name          string
	plainName     string   // if it is watched; see [plainName]
	at            int      // -1: the table lacks it
	anyOf, noneOf []string // of the conditions
	isSegment     bool
	exact         bool
	saysNo        func(value string) bool  // nil: it is not watched
	classOf       func(value string) class // see [classifier]; nil: it has no statuses
	isNamed       bool                     // its name suggests what it is watched for
	isMark        bool                     // see [marksRecords]
	end           endKind
	times, words  int  // all values that it has had while it may be the expiry, and those that are no times
	mayBeUser     bool // if it holds an address, and the ID is none
	looked        int  // for an address, at so many values
}

// isWatched reports whether the column's values may cause a doubt.
func (c *sieveColumn) isWatched() bool {
	return c.saysNo != nil || c.classOf != nil || c.mayBeUser || c.end != endNever
}

func (c *sieveColumn) tested() bool { return c.anyOf != nil || c.noneOf != nil }

// newSieve watches all columns without a role.
func (f *File) newSieve(names []string, at layout) sieve {
	s, hasBareID := sieve{file: f}, f.hasBareID(names, at)
	if hasBareID {
		s.rival = f.Notes.rivalOfID(names, at)
	}
	mayMissUser := hasBareID || f.expectsAddresses(names, at)
	if mayMissUser {
		s.idName = names[at[roleID]]
	}
	var columns []sieveColumn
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
			f.setWatches(&c, at)
			c.mayBeUser = mayMissUser
		}
		if c.tested() || c.isWatched() {
			columns = append(columns, c)
		}
	}
	s.setColumns(columns)
	return s
}

func (s *sieve) setColumns(columns []sieveColumn) {
	s.columns, s.tests = columns, nil
	for i, c := range columns {
		if c.tested() {
			s.tests = append(s.tests, i)
		}
	}
}

// setWatches has a column without a role watched for what its name suggests, and for the words of a refusal.
func (f *File) setWatches(c *sieveColumn, at layout) {
	traits := f.Notes.traitsOf(c.name)
	c.plainName = traits.plainName
	if f.mayMissExpiry(at) && (traits.end > endIfAhead || !c.tested()) {
		c.end, c.isNamed = traits.end, traits.end > endIfAhead
	}
	if f.AllRecords {
		return
	}
	c.saysNo, c.classOf, c.isMark = traits.saysNo, traits.classOf, traits.isMark && traits.saysNo != nil
	if c.saysNo == nil && f.Segment != "" && strings.EqualFold(c.name, f.Segment) { // it says who is a member
		c.saysNo = isNo
	}
	c.isNamed = c.isNamed || c.saysNo != nil || c.classOf != nil
	if c.saysNo == nil {
		c.saysNo = isRefusal
	}
	if traits.isMark && f.removesAll() && len(f.Columns) > 0 && at[roleID] >= 0 { // see [File.checkMeantForAll]
		c.classOf = nil
	}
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

// sift marks a record that does not meet the conditions, and doubts one that does. The record has width cells.
func (s sieve) sift(r *rawRecord, width int, cell func(at int) string) {
	for _, i := range s.tests {
		if c := &s.columns[i]; c.at < 0 {
			s.test(r, c, "")
		} else {
			s.test(r, c, trim(cell(c.at)))
		}
	}
	if r.unwanted {
		return
	}
	if s.rival != "" {
		r.doubtRival(s.idName, s.rival)
	}
	leaves := s.file.leaves(r)
	for i := 0; i < len(s.columns) && s.columns[i].at < width+absentWatchedMax; i++ {
		if c := &s.columns[i]; c.isWatched() {
			s.watch(r, c, valueOf(cell(c.at)), leaves)
		}
	}
}

// watch looks at a value of a column that no condition chooses by. leaves says that the record ends a membership, or is an
// opt-out.
func (s sieve) watch(r *rawRecord, c *sieveColumn, value string, leaves bool) {
	f := s.file
	if !leaves && c.saysNo != nil && c.saysNo(value) {
		f.doubtNo(r, c.name, value)
	}
	if c.classOf != nil {
		f.doubtStatus(r, c, value, leaves)
	}
	if value == "" {
		return
	}
	if c.end != endNever && !f.removes(r) {
		f.doubtUnread(r, c, value)
	}
	if c.mayBeUser {
		if id := r.texts[roleID]; id != "" && !strings.Contains(id, "@") && isAddress(value) {
			r.doubtRival(s.idName, c.name)
		}
		c.looked++
		c.mayBeUser = c.looked < addressesLookedMax
	}
}

// test applies the conditions on one column. It refuses a record of which they cannot tell.
func (s sieve) test(r *rawRecord, c *sieveColumn, value string) {
	if r.mayHaveApostrophe {
		value = csvsafe.FromPlain(value)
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
		if !p.Skipped[title] && len(p.Skipped) < titlesKeptMax && nameProblem(roleSegment, title, false) == "" {
			p.Skipped[strings.Clone(title)] = true
		}
	}
}
