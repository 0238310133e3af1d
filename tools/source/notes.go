package source

import (
	"fmt"
	"slices"
	"strings"
)

// Notes records the messages already given about how the files of one import are read, so that each message appears once per
// import and not once per file. A new message is attached to the next [Found]. The zero value is ready to use, and a nil
// Notes gives no messages. It is not safe for concurrent use.
type Notes struct {
	taken  map[column]bool
	warned [warningCount]bool
	saidNo []string          // the columns that [sieve] has warned of
	traits map[string]traits // see [Notes.traitsOf]

	statuses map[string]firstValue // by column: see [File.doubtStatus]
	marks    marks

	fieldsFound bool // an earlier file had the fields of [File.Columns], so that a later file may lack them

	progress Progress // its counts of records
	orders   orders

	note, warning string // not yet handed over
}

// column is a name that was taken for a role.
type column struct {
	name string
	role role
}

// A warning is a way in which a file may be misread.
type warning int

const (
	warnList warning = iota
	warnHeader
	warnDelimiter
	warnUnreadExpiry
	warnUnreadList
	warnAbsentField
	warnInvisible
	warnPlaceholderID
	warnPlaceholderTitle
	warnListOfIDs
	warnOtherSheets
	warnHiddenRow
	warnErrorAsExpiry
	warnBesideTable
	warnTotals
	warnUncalculated
	warnSpelling
	warnApostrophe
	warnHeaderAgain
	warnOtherMark
	warnCapitals
	warnTie
	warnShortened
	warnUnits
	warnBareID
	warnStatuses
	warnPsql
	warningCount
)

// took tells which columns have which roles, as far as that is new.
func (n *Notes) took(names []string, at layout) {
	if n == nil {
		return
	}
	if n.taken == nil {
		n.taken = map[column]bool{}
	}
	var parts []string
	for r, i := range at {
		if i >= 0 && !n.taken[column{names[i], role(r)}] {
			n.taken[column{names[i], role(r)}] = true
			parts = append(parts, fmt.Sprintf("%.100q for the %s", names[i], role(r)))
		}
	}
	if parts != nil {
		n.note = joined(n.note, "took "+strings.Join(parts, ", "))
	}
}

func (n *Notes) foundFields() {
	if n != nil {
		n.fieldsFound = true
	}
}

func (n *Notes) hasFields() bool { return n != nil && n.fieldsFound }

// count counts a record that gives so many memberships.
func (n *Notes) count(memberships int) {
	if n == nil {
		return
	}
	if n.progress.Records++; memberships == 0 {
		n.progress.EmptyLists++
	} else if memberships > 1 {
		n.progress.LongLists++
	}
}

func (n *Notes) countUnwanted() {
	if n != nil {
		n.progress.Unwanted++
	}
}

// cleaned counts a name that had invisible characters around it.
func (n *Notes) cleaned(written, name string) {
	if n == nil {
		return
	}
	p := &n.progress
	if p.Cleaned++; p.Cleaned == 1 {
		p.FirstCleaned = written
	}
	for _, r := range strings.Replace(written, name, "", 1) {
		if isInvisible(r) && !slices.Contains(p.Invisible, r) {
			p.Invisible = append(p.Invisible, r)
		}
	}
}

// wants reports whether a warning has yet to be given.
func (n *Notes) wants(w warning) bool { return n != nil && !n.warned[w] }

func (n *Notes) warn(w warning, format string, args ...any) {
	if n.wants(w) {
		n.warned[w], n.warning = true, joined(n.warning, fmt.Sprintf(format, args...))
	}
}

// handOver moves what is new into found.
func (n *Notes) handOver(found *Found) {
	if n != nil {
		found.Note, found.Warning, n.note, n.warning = n.note, n.warning, "", ""
	}
}

func joined(first, second string) string {
	if first == "" {
		return second
	}
	return first + "; " + second
}
