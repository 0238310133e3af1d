package source

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"headcount/client"
	"headcount/internal/record"
	"headcount/internal/timeparse"
)

// Values says how the values of a file's records are read.
type Values struct {
	Instants  timeparse.Parser
	Segment   string             // of records without one; "": there must be one
	Expiry    client.UnixSeconds // of records without one; 0: there must be one
	LowerCase bool               // IDs, because they are e-mail addresses
	Verbatim  bool               // names keep the spaces and invisible characters around them, and look as they like

	Separators string             // each of these characters divides the titles in a cell; "": a cell is one title
	ExpiryUnit time.Duration      // of an expiry that is a number: a millisecond, microsecond or nanosecond; 0: a second
	ExpiryMax  client.UnixSeconds // takes the place of later expiries; 0: none
}

// rawRecord is one record of a file as it is written.
type rawRecord struct {
	line       int
	empty      bool
	unwanted   bool // by [File.Where]
	otherTitle bool // because of a condition on the segment
	texts      [roleCount]string
	isText     [roleCount]bool // it cannot be a number, or stand for no value: the file has types and says so
	isExact    [roleCount]bool // an export has put an apostrophe before it, so it is as the cluster has it
	noExpiry   bool            // it has no such field, so the cluster gives it an expiry
	problem    string          // why it has no values; "": it has
	doubt      error           // see [rawRecord.doubtFile]

	listed bool // titles take the place of texts[roleSegment]
	titles []string

	hasInstant bool // expiresAt takes the place of texts[roleExpiry]
	expiresAt  time.Time

	inTable           bool // it is a row of a text or of a sheet, whose numbers a person may have formatted
	mayHaveApostrophe bool // in front of names; see [csvsafe.FromPlain]
	mayBeHalved       bool // U+FFFD in a name may stand for half a character
}

var roundedNumber = regexp.MustCompile(`^-?(\d([.,]\d+)?[Ee]\+\d+|\d+\.0+)$`)

// rounded reports whether a text is a long number as spreadsheets and data frames write it once they
// hold it as a float.
func rounded(text string) bool {
	i := len(text) - 1
	for i >= 0 && text[i] >= '0' && text[i] <= '9' {
		i--
	}
	mayBe := i > 0 && (text[i] == '+' && text[i-1]|' ' == 'e' || text[i] == '.' && text[len(text)-1] == '0') // the expression is slow
	return mayBe && roundedNumber.MatchString(text)
}

// read reads the values of a record: all but the segment into found, and the titles into titles. An error means
// that other records are likely to have the same fault, or that they would be mixed up, so that nothing should be
// written.
func (f *File) read(found *Found, r *rawRecord, titles []string) (_ []string, err error) {
	if r.problem != "" {
		found.Problem = r.problem
		return titles, nil
	}
	found.ID = f.name(found, r, roleID, r.texts[roleID], r.isText[roleID])
	if !f.Verbatim && !r.isText[roleID] && rounded(trim(r.texts[roleID])) {
		return titles, fmt.Errorf("the ID %.130s is a number that a spreadsheet or a data frame has rounded or made a decimal, so that different users may share it: write the IDs as text, or say --verbatim if the IDs are correct as they are", found.ID)
	}
	if f.LowerCase && utf8.ValidString(found.ID) { // ToLower would mend it into another user's
		found.ID = strings.ToLower(found.ID)
	}
	if f.IDsOnly {
		found.Remove = true
		found.refuse(nameProblem(roleID, found.ID, true))
		return append(titles, ""), nil
	}
	titles = f.titles(found, r, titles)
	remove, problem := f.removal(r.texts[roleRemove])
	if err := f.checkMark(r.texts[roleRemove], remove); err != nil {
		return titles, err
	}
	found.Remove = remove || f.Remove
	found.refuse(problem)
	if !f.Verbatim && !r.listed && f.Segment == "" {
		found.refuse(f.doubtList(titles))
	}
	// The import checks the names of every source. A list has to be checked before, to be refused whole.
	check := func(what role, name string) {
		if name == "" || len(titles) != 1 {
			found.refuse(nameProblem(what, name, found.Remove))
		}
	}
	check(roleID, found.ID)
	for _, title := range titles {
		if f.Segment != "" && title != f.Segment {
			return titles, &otherSegment{title, f.Segment}
		}
		if found.Problem == "" {
			found.Segment = title
			check(roleSegment, title)
		}
	}
	if found.Segment == "" && len(titles) == 1 {
		found.Segment = titles[0]
	}
	if f.OrderBy != "" {
		if err := f.order(found, r); err != nil {
			return titles, err
		}
	}
	if found.Problem == "" && !found.Remove {
		if err := f.doubtUnit(r); err != nil {
			return titles, err
		}
		if f.Stream && f.clock != 0 && !f.endsByFolder {
			f.moveExpiries(time.Now().Unix())
		}
		found.Expiry, found.Problem, err = f.expiry(r)
	}
	return titles, err
}

// refuse keeps the first problem of a record.
func (f *Found) refuse(problem string) {
	if f.Problem == "" {
		f.Problem = problem
	}
}

// titles appends the titles of a record. A list may have none.
func (f *File) titles(found *Found, r *rawRecord, titles []string) []string {
	cell, isText := r.texts[roleSegment], r.isText[roleSegment]
	switch {
	case r.listed:
		for _, title := range r.titles {
			titles = append(titles, f.name(found, r, roleSegment, title, true))
		}
	case f.Separators == "":
		if title := f.name(found, r, roleSegment, cell, isText); title != "" || f.Segment == "" {
			titles = append(titles, title)
		}
	case !isText && !f.Verbatim && noValue(trim(cell)):
		if strings.Contains(cell, "#") { // a spreadsheet's error, unlike a null, is no empty list
			titles = append(titles, f.name(found, r, roleSegment, cell, false))
		}
	default:
		found.refuse(splitCell(cell, f.Separators, func(title string, quoted bool) {
			titles = append(titles, f.name(found, r, roleSegment, title, isText || quoted))
		}))
	}
	if len(titles) > record.SegmentsMax {
		found.refuse("its list of segments " + record.ReasonSegmentsMany)
	}
	if len(titles) == 0 && f.Segment != "" {
		titles = append(titles, f.Segment)
	}
	return titles
}
