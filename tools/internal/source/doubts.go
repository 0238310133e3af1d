package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A doubt is a reason to think that a file does not mean the users that are read from it. A removal cannot be undone, so a doubt
// stops a command that removes. A plain import only warns.
type doubt string

func (d doubt) Error() string { return string(d) }

// adviceChoose settles a doubt about which records are meant.
const adviceChoose = "choose the records with --where, or say --all-records if you mean all"

// isStrict reports whether the options ask for removals.
func (f *File) isStrict() bool { return f.IDsOnly || f.Remove || f.RemoveIf != nil }

// doubtUser notes that a record may name somebody else than it seems.
func (f *File) doubtUser(r *rawRecord, w warning, format string, args ...any) {
	if f.isStrict() {
		r.doubt = cmp.Or(r.doubt, doubt(fmt.Sprintf(format, args...)))
	} else {
		f.Notes.warn(w, format, args...)
	}
}

// doubtRecord notes that a record may not be meant at all.
func (f *File) doubtRecord(r *rawRecord, w warning, format string, args ...any) {
	switch {
	case f.AllRecords:
	case f.isStrict() && f.removes(r):
		r.doubt = cmp.Or(r.doubt, doubt(fmt.Sprintf(format, args...)+": "+adviceChoose))
	default:
		f.Notes.warn(w, format+": "+adviceChoose, args...)
	}
}

// FindDoubt reads ahead if the options ask for removals, so that a doubt stops an import before its first write. It passes over
// pipes, which can be read only once, and leaves all other errors to the import.
func (f *Files) FindDoubt(ctx context.Context) error {
	if !f.like.isStrict() || f.HasPipe() {
		return nil
	}
	ahead := &Files{like: f.like, set: f.set}
	ahead.like.Notes, ahead.like.labelled = new(Notes), true
	if err := ahead.Read(ctx, "", func(Found) error { return nil }); errors.As(err, new(doubt)) {
		return err
	}
	return nil
}

// The names, as [plainName] has them, of columns that may hold the user beside a column "id", and the words that only end like one.
var (
	namesUser = regexp.MustCompile(`(id|mail|mailaddress|phone|phonenumber|user|username|login|customer|contact|subscriber|person|account|member|` +
		`requester|requestor|datasubject|client|player|visitor|device|recipient)s?$|(user|customer|contact|account|member|client)(key|no|nr|number|ref)$`)
	namesNoID = regexp.MustCompile(`(paid|valid|void|android|hybrid|grid|bid|liquid|rapid|solid|covid|said|kid)s?$`)
)

// hasBareID reports whether the ID was recognized only by the name "id", which is also what a table calls its own key.
func (f *File) hasBareID(names []string, at layout) bool {
	return at[roleID] >= 0 && plainName(names[at[roleID]]) == "id" && isOpen(f.Columns, roleID) && ownNames(names) == nil
}

// rivalOfID returns the name of a column that may hold the user in place of a bare ID, or "".
func rivalOfID(names []string, at layout) string {
	for i, column := range names {
		name := plainName(column)
		if !slices.Contains(at[:], i) && namesUser.MatchString(name) && !namesNoID.MatchString(name) && !namesGroup.MatchString(name) {
			return column
		}
	}
	return ""
}

func (f *File) doubtBareID(r *rawRecord, rival string) {
	f.doubtUser(r, warnBareID, `the column "id" is taken for the user, but may be the table's own key, with the user in %.100q: say which is with %s`, rival, f.columnsUsage())
}

var anAddress = regexp.MustCompile(`^[^@\s]+@[^@\s]+\.[^@\s]+$`)

func isAddress(value string) bool {
	return strings.IndexByte(value, '@') > 0 && anAddress.MatchString(value)
}

// namesVerdict matches the names of further columns that may say whether a request is to be carried out.
var namesVerdict = regexp.MustCompile(`status$|approv(ed|al)$|confirmed$|decision$|outcome$|^(gdpr|erasure|deletion|removal)?request(ed)?$|^request(state|type)$`)

// classifier returns how the values of a column divide the records, or nil if its name does not suggest that it does.
func classifier(column string) func(value string) string {
	name := plainName(column)
	switch saysNo := wayByName(column); {
	case namesVerdict.MatchString(name), namesChoice.MatchString(name):
		return statusClass
	case name == "state": // as often a part of an address
		return func(value string) string { return fmt.Sprint(isDeclined(value)) }
	case saysNo != nil:
		return func(value string) string { return fmt.Sprint(saysNo(value)) }
	}
	return nil
}

// statusClass is the same for all statuses of somebody who has left.
func statusClass(value string) string {
	if isRefusal(value) && !isDeclined(value) {
		return "left"
	}
	return strings.ToLower(value)
}

// isDeclined reports whether a value is the status of a request that is not to be carried out.
func isDeclined(value string) bool {
	return slices.ContainsFunc([]string{"rejected", "declined", "denied", "withdrawn"}, func(word string) bool { return strings.EqualFold(value, word) })
}

// firstValue is the first that a column of statuses has had.
type firstValue struct{ text, class string }

// doubtStatus doubts a record whose status differs from the first of its column, in any file.
func (f *File) doubtStatus(r *rawRecord, c *sieveColumn, value string) {
	first, seen := f.Notes.statuses[c.name]
	switch {
	case isDeclined(value):
		f.doubtRecord(r, warnStatuses, "the column %.100q says %.40q, and the record is read all the same", c.name, value)
	case !seen && len(f.Notes.statuses) < unreadNamesMax:
		if f.Notes.statuses == nil {
			f.Notes.statuses = map[string]firstValue{}
		}
		value = strings.Clone(value)
		f.Notes.statuses[c.name] = firstValue{value, c.classOf(value)}
	case seen && value != first.text && c.classOf(value) != first.class:
		f.doubtRecord(r, warnStatuses, "the column %.100q has both %.40q and %.40q, and the records of both are read", c.name, first.text, value)
	}
}

var psqlLine = regexp.MustCompile(`^(-{3,}[-+]*|\(\d+ rows?\))$`)

// doubtPsql doubts the ruler and the footer of a table as psql prints it.
func (f *File) doubtPsql(r *rawRecord) {
	if id := r.texts[roleID]; id != "" && (id[0] == '-' || id[0] == '(') && !f.Verbatim && psqlLine.MatchString(trim(id)) {
		f.doubtUser(r, warnPsql, "%.40q is taken for an ID, but looks like a line that psql adds to a table: run psql with --csv, or say --verbatim if it is an ID", trim(id))
	}
}
