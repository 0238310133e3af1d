package source

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"headcount/internal/record"
)

// A role is what a column of a table, or a field of an object, says about a membership.
type role int

const (
	roleID role = iota
	roleSegment
	roleExpiry
	roleRemove
	roleLifetime
	roleOrder
	roleCount
)

func (r role) String() string {
	return [...]string{"ID", "segment", "expiry", "removal", "lifetime", "order"}[r]
}

// DefaultColumns are the names of the columns that an export writes, in the order of their roles.
var DefaultColumns = []string{"id", "segment", "expired_segment"}

// AudienceColumns are the names of the columns in the export of a segment or an audience.
var AudienceColumns = []string{"id", "expired_segment"}

// usualNames are the names by which columns and fields are known, in lower case and without anything
// between their words.
var usualNames = map[string]role{
	"id": roleID, "userid": roleID, "user": roleID, "uid": roleID, "distinctid": roleID, "customerid": roleID, "memberid": roleID,
	"email": roleID, "emailaddress": roleID, "mail": roleID,

	"segment": roleSegment, "title": roleSegment, "segmenttitle": roleSegment, "segmentname": roleSegment, "segmentid": roleSegment,
	"segments": roleSegment,

	"expiredsegment": roleExpiry, "expiry": roleExpiry, "expires": roleExpiry, "expiresat": roleExpiry, "expireat": roleExpiry,
	"expired": roleExpiry, "expiredat": roleExpiry, "expiration": roleExpiry, "expirationdate": roleExpiry, "expirationtime": roleExpiry,
	"expirydate": roleExpiry, "validuntil": roleExpiry,

	"remove": roleRemove,

	"expiresin": roleLifetime, "expirein": roleLifetime, "expiresinseconds": roleLifetime,
}

// plainName returns a name as [usualNames] has it.
func plainName(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

// layout says in which column each role is, -1: in none.
type layout [roleCount]int

var nowhere = layout{-1, -1, -1, -1, -1, -1}

func (l layout) found() (n int) {
	for _, at := range l {
		if at >= 0 {
			n++
		}
	}
	return n
}

// ownNames returns the names of the roles if a record is complete with those that an export or the API gives them.
func ownNames(names []string) []string {
	has := func(name string) bool { return count(names, name) == 1 }
	ifThere := func(name string) string {
		if has(name) {
			return name
		}
		return ""
	}
	lifetime := ifThere(record.KeyLifetime)
	if i := slices.IndexFunc(names, func(name string) bool { return usualNames[plainName(name)] == roleLifetime }); i >= 0 && lifetime == "" {
		lifetime = names[i]
	}
	switch {
	case has(DefaultColumns[roleID]) && has(DefaultColumns[roleSegment]) && has(DefaultColumns[roleExpiry]):
		return slices.Concat(DefaultColumns, []string{"", lifetime})
	case has(record.KeyID) && (has(record.KeySegment) || has(record.KeySegments)) && (has(record.KeyExpiry) || has(record.KeyLifetime) || has(record.KeyRemove)):
		expiry := ifThere(record.KeyExpiry)
		if has(record.KeyLifetime) { // to the API, any other expiry is a shipper's key
			expiry = record.KeyExpiry
		}
		return []string{record.KeyID, ifThere(record.KeySegment), expiry, "", lifetime}
	}
	return nil
}

// findColumns finds the roles among the names of columns. [File.Columns] names the columns of the first
// roles: "" stands for any usual name, and "-" for none. Names that Headcount itself writes win over
// others that are usual, and segments serves only where nothing else gives the segment; else the error
// says which two columns may both be meant.
func (f *File) findColumns(names []string) (layout, error) {
	chosen := f.columnsAmong(names)
	if len(chosen) == 0 {
		chosen = ownNames(names)
	}
	hasSegment := f.Segment != "" || slices.ContainsFunc(names, func(name string) bool {
		r, ok := roleOf(name, chosen)
		return ok && r == roleSegment && !namesList(name)
	})
	at := nowhere
	var twice error
	for i, name := range names {
		r, ok := roleOf(name, chosen)
		if err := f.checkMeantForAll(name, r, ok); err != nil {
			twice = err
		}
		ok = ok && f.needs(r)
		if name == f.OrderBy && name != "" {
			if ok {
				twice = fmt.Errorf("the column %q is the %s, so it cannot give the order too: name another with --order-by, or leave it out of --columns with -", name, r)
			} else {
				r, ok = roleOrder, true
			}
		}
		switch {
		case !ok:
		case hasSegment && namesList(name) && !slices.Contains(chosen, name):
		case at[r] < 0:
			at[r] = i
		case twice != nil:
		case names[at[r]] == name:
			twice = fmt.Errorf("the column %q is there twice, and both may be the %s: rename one of them", name, r)
		default:
			twice = fmt.Errorf("the columns %q and %q may both be the %s: name the right one with %s", names[at[r]], name, r, f.columnsUsage())
		}
	}
	return at, twice
}

// columnsAmong returns [File.Columns]. If exactly one of names differs from the removal's column only by case, the result has
// that spelling.
func (f *File) columnsAmong(names []string) []string {
	if isOpen(f.Columns, roleRemove) || slices.Contains(names, f.Columns[roleRemove]) {
		return f.Columns
	}
	alike := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !strings.EqualFold(name, f.Columns[roleRemove]) })
	if len(alike) != 1 {
		return f.Columns
	}
	chosen := slices.Clone(f.Columns)
	chosen[roleRemove] = alike[0]
	return chosen
}

// The names of further columns that choose among the records of a list of leavers, and among their memberships.
var (
	namesChoice = regexp.MustCompile(`^(is|to|should)?(erase|delete|remove|forget|keep)d?$`)
	namesGroup  = regexp.MustCompile(`^(list|audience|segment)s?(id|name)?$`)
)

// marksRecords reports whether a column, by its name, says which records are to go.
func marksRecords(column string) bool {
	return markOf(column) != record.NoMark || namesChoice.MatchString(plainName(column))
}

// columnsUsage shows how --columns is written for the file.
func (f *File) columnsUsage() string {
	if f.IDsOnly {
		return "--columns NAME"
	}
	return "--columns ID,SEGMENT,EXPIRY"
}

// checkMeantForAll refuses a column that singles out records or memberships, in a file all of whose users are to go.
func (f *File) checkMeantForAll(column string, r role, hasRole bool) error {
	const goOn = "choose records with --where, or name the column of the IDs with --columns if you mean all records"
	switch {
	case !f.IDsOnly && !f.Remove, f.Lookup, len(f.Columns) > 0, slices.Contains(f.whereColumns(), column):
	case hasRole && r == roleRemove, marksRecords(column):
		return fmt.Errorf("the column %q seems to mark some records, but the users of all records would be removed: use import --remove-if, %s", column, goOn)
	case f.IDsOnly && (hasRole && r == roleSegment || namesGroup.MatchString(plainName(column))):
		return fmt.Errorf("the column %q names segments, but the users would be erased from all segments: use import --remove, %s", column, goOn)
	}
	return nil
}

// needs reports whether the records have a use for a role.
func (f *File) needs(r role) bool {
	return r == roleID || !f.IDsOnly && (r == roleSegment || !f.Remove)
}

func namesList(name string) bool { return plainName(name) == record.KeySegments }

// isOpen reports whether the column of a role is left to be recognized by its name.
func isOpen(chosen []string, r role) bool { return int(r) >= len(chosen) || chosen[r] == "" }

func roleOf(name string, chosen []string) (r role, ok bool) {
	r, ok = usualNames[plainName(name)]
	if i := slices.Index(chosen, name); i >= 0 && isName(name) {
		if role(i) == roleExpiry && r == roleLifetime {
			return roleLifetime, true
		}
		return role(i), true
	}
	// Choosing the expiry settles the end of a membership, whichever way it is given.
	return r, ok && isOpen(chosen, r) && (r != roleLifetime || isOpen(chosen, roleExpiry))
}

// isName reports whether an element of [File.Columns] names a column.
func isName(chosen string) bool { return chosen != "" && chosen != "-" }

// absent returns the chosen names that are not among names.
func absent(chosen, names []string) []string {
	return slices.DeleteFunc(slices.Clone(chosen), func(name string) bool { return !isName(name) || slices.Contains(names, name) })
}

// layoutOf finds the roles among the columns of a file that has a schema in place of a header.
func (f *File) layoutOf(names []string) (layout, error) {
	at, err := f.findColumns(names)
	if err != nil {
		return at, err
	}
	if missing := f.lacking(names, at); missing != "" {
		return at, fmt.Errorf("there is no column %s among %.200q: say which is which with %s", missing, names, f.columnsUsage())
	}
	return at, f.took(names, at)
}

// lacking says which columns a table lacks, in words that go on after "no column". It is "" if the table has those
// that [File.Columns] names, and one for each role that no option fills for all records.
func (f *File) lacking(names []string, at layout) string {
	var missing []string
	for _, name := range absent(append([]string{f.OrderBy}, f.columnsAmong(names)...), names) {
		missing = append(missing, fmt.Sprintf("%q", name)+didYouMean(name, names))
	}
	if missing != nil {
		return strings.Join(missing, " and no column ")
	}
	if at[roleID] < 0 {
		missing = append(missing, "for the ID")
	}
	if at[roleSegment] < 0 && f.Segment == "" && f.needs(roleSegment) {
		missing = append(missing, "for the segment (or say --segment NAME for all)")
	}
	if at[roleExpiry] < 0 && at[roleLifetime] < 0 && at[roleRemove] < 0 && f.Expiry == 0 && f.needs(roleExpiry) {
		missing = append(missing, "for the expiry (or say --expires-in 30d for all, or --expires-in never for opt-outs)")
	}
	return strings.Join(missing, " and ")
}

// didYouMean names a column that differs from the sought one only by case and by what stands between its words.
func didYouMean(sought string, names []string) string {
	if i := slices.IndexFunc(names, func(name string) bool { return plainName(name) == plainName(sought) }); i >= 0 {
		return fmt.Sprintf(" (did you mean %.100q? Give it exactly so)", names[i])
	}
	return ""
}

func count(names []string, name string) (n int) {
	for _, other := range names {
		if other == name {
			n++
		}
	}
	return n
}
