package source

import (
	"fmt"
	"slices"
	"strings"
)

// Notes is what the files of one command share: the messages already given about how they are read, so that each appears once,
// and what a doubt needs to know of earlier records. A new message is attached to the next [Found]. The zero value is ready to
// use, and a nil Notes remembers nothing. It is not safe for concurrent use.
type Notes struct {
	taken  map[column]bool
	told   map[string]bool   // by the format: see [Notes.tell]
	traits map[string]traits // see [Notes.traitsOf]

	// What doubts know of earlier records. [Notes.join] must allow for each.
	statuses    map[string]firstValue // by the plain name of their column: see [File.doubtStatus]
	firstObject statusFields          // see [objects.doubtOmitted]
	marks       marks
	orders      orders
	spellings   spellings

	fieldsFound bool // an earlier file had the fields of [File.Columns], so that a later file may lack them

	progress Progress // its counts of records
	note     string   // not yet handed over
}

// namesKeptMax bounds what [Notes] remembers of columns, since the objects of a file may have any number of fields.
const namesKeptMax = 1_000

// join adds what is known of a file that was read by itself, and reports whether it is certain to raise no doubt beside the
// others, in any order. It leaves out marks and orders, so it is not for files with [File.RemoveIf] or [File.OrderBy]. It can leave
// out fieldsFound, without which a file is only judged more strictly.
func (n *Notes) join(other *Notes) bool {
	for title := range other.spellings.seen {
		if n.spellings.add(title, nil) != nil {
			return false
		}
	}
	if n.firstObject == nil {
		n.firstObject = other.firstObject
	} else if other.firstObject != nil && len(n.firstObject.unshared(other.firstObject)) > 0 {
		return false
	}
	if n.statuses == nil {
		n.statuses = map[string]firstValue{}
	}
	for name, value := range other.statuses {
		if first, seen := n.statuses[name]; seen && first.class != value.class {
			return false
		}
		n.statuses[name] = value
	}
	return len(n.spellings.seen) < titlesKeptMax && len(n.statuses) < namesKeptMax // beyond, the order decides what is compared
}

// column is a name that was taken for a role.
type column struct {
	name string
	role role
}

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

// tell says what is left unread. It gives each kind of message once.
func (n *Notes) tell(format string, args ...any) {
	if n == nil || n.told[format] {
		return
	}
	if n.told == nil {
		n.told = map[string]bool{}
	}
	n.told[format] = true
	n.note = joined(n.note, fmt.Sprintf(format, args...))
}

// handOver moves what is new into found.
func (n *Notes) handOver(found *Found) {
	if n != nil {
		found.Note, n.note = n.note, ""
	}
}

func joined(first, second string) string {
	if first == "" {
		return second
	}
	return first + "; " + second
}
