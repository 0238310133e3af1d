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

// FindDoubt reads ahead if the options ask for removals, so that input which may remove the wrong users stops an import
// before its first write. It skips pipes, which can be read only once, and leaves all other errors to the import.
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
	namesUser = regexp.MustCompile(`(id|idfk|mailaddress|username|login|msisdn|idfa|requestedby)s?$|` +
		`(user|customer|contact|subscriber|person|account|member|requester|requestor|subject|client|player|visitor|device|recipient|mail|phone|mobile)` +
		`(s|key|no|nr|number|ref|code|hash|md5|sha256)?$`)
	namesNoID = regexp.MustCompile(`(paid|valid|void|android|hybrid|grid|bid|liquid|rapid|solid|covid|said|kid)s?$`)
)

// hasBareID reports whether the ID was recognized only by the name "id", which is also what a table calls its own key.
func (f *File) hasBareID(names []string, at layout) bool {
	return at[roleID] >= 0 && plainName(names[at[roleID]]) == "id" && isOpen(f.Columns, roleID) && ownNames(names) == nil
}

// rivalOfID returns the name of a column that may hold the user in place of a bare ID, or "".
func (n *Notes) rivalOfID(names []string, at layout) string {
	for i, column := range names {
		if !slices.Contains(at[:], i) && n.traitsOf(column).mayNameUser {
			return column
		}
	}
	return ""
}

func mayNameUser(column string) bool {
	name := plainName(column)
	return namesUser.MatchString(name) && !namesNoID.MatchString(name) && !namesGroup.MatchString(name)
}

func (f *File) doubtBareID(r *rawRecord, rival string) {
	f.doubtUser(r, warnBareID, `the column "id" is taken for the user, but may be the table's own key, with the user in %.100q: name the user's column with %s`, rival, f.columnsUsage())
}

var anAddress = regexp.MustCompile(`^[^@\s]+@[^@\s]+\.[^@\s]+$`)

func isAddress(value string) bool {
	return strings.IndexByte(value, '@') > 0 && anAddress.MatchString(value)
}

// The names of further columns that may say whether a request is to be carried out: by any value, by a yes or a no, or by a
// few words, since a state is as often a part of an address.
var (
	namesVerdict  = regexp.MustCompile(`status$|decision$|outcome$|^request(state|type)$`)
	namesApproval = regexp.MustCompile(`(approv(ed|al)|confirmed)(at|on|date)?$|^(gdpr|erasure|deletion|removal)?request(ed)?$`)
	namesVague    = regexp.MustCompile(`^(state|action|type)$`)
)

// class is a group of values that mean the same in their column.
type class struct {
	meaning meaning
	word    string // in lower case, if the meaning is unknown
}

type meaning int

const (
	meaningUnknown meaning = iota // so each word is a class of its own
	notMeant                      // the record is not to be carried out, whatever the other records say
	goesAhead
	holdsBack // unlike notMeant, it raises a doubt only beside other classes
	hasLeft
)

// classifier returns how the values of a column divide the records, or nil if its name does not suggest that it does.
func classifier(column string) func(value string) class {
	name := plainName(column)
	switch saysNo := wayByName(column); {
	case namesVerdict.MatchString(name):
		return statusClass
	case namesApproval.MatchString(name), namesChoice.MatchString(name) && !strings.Contains(name, "keep"), namesDeleted.MatchString(name):
		return approvalClass
	case namesChoice.MatchString(name):
		return wordClass
	case namesVague.MatchString(name):
		return vagueClass
	case saysNo != nil:
		return func(value string) class {
			if saysNo(value) {
				return class{meaning: hasLeft}
			}
			return class{meaning: goesAhead}
		}
	}
	return nil
}

func wordClass(value string) class {
	if isOneOf(value, "no") {
		return class{meaning: notMeant}
	}
	return class{word: strings.ToLower(value)}
}

// statusClass is the same for all statuses of somebody who has left.
func statusClass(value string) class {
	switch {
	case isDeclined(value):
		return class{meaning: notMeant}
	case isRefusal(value), isOneOf(value, "left"):
		return class{meaning: hasLeft}
	}
	return wordClass(value)
}

// approvalClass is the same for true, for times and for references.
func approvalClass(value string) class {
	switch {
	case isFalse(value), isDeclined(value):
		return class{meaning: notMeant}
	case isOneOf(value, "", "pending", "cancelled", "canceled"):
		return class{meaning: holdsBack}
	}
	return class{meaning: goesAhead}
}

func vagueClass(value string) class {
	switch {
	case isDeclined(value):
		return class{meaning: notMeant}
	case isOneOf(value, "pending", "cancelled", "canceled", "keep", "export", "access"):
		return class{meaning: holdsBack}
	}
	return class{meaning: goesAhead}
}

// isDeclined reports whether a value is the status of a request that is not to be carried out.
func isDeclined(value string) bool {
	return isOneOf(value, "rejected", "declined", "denied", "withdrawn")
}

func isOneOf(value string, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(value, word) })
}

// firstValue is the first value that a column of statuses has had.
type firstValue struct {
	text  string
	class class
}

// doubtStatus doubts a record whose status says that it is not meant. Unless something else chooses the records, it also doubts
// one whose status differs from the first of its column, in any file.
func (f *File) doubtStatus(r *rawRecord, c *sieveColumn, value string) {
	isChosen := c.tested() || f.RemoveIf != nil
	first, seen := f.Notes.statuses[c.name]
	if seen && value == first.text {
		return
	}
	switch class := c.classOf(value); {
	case isDeclined(value), class.meaning == notMeant && (f.IDsOnly || f.Remove) && !isChosen:
		f.doubtRecord(r, warnStatuses, "the column %.100q says %.40q, and the record is read all the same", c.name, value)
	case isChosen:
	case seen && class != first.class:
		f.doubtRecord(r, warnStatuses, "the column %.100q has both %.40q and %.40q, and the records of both are read", c.name, first.text, value)
	case !seen && len(f.Notes.statuses) < unreadNamesMax:
		if f.Notes.statuses == nil {
			f.Notes.statuses = map[string]firstValue{}
		}
		class.word = strings.Clone(class.word)
		f.Notes.statuses[c.name] = firstValue{strings.Clone(value), class}
	}
}

var psqlLine = regexp.MustCompile(`^(-{3,}[-+]*|\(\d+ rows?\))$`)

// doubtPsql doubts the ruler and the footer of a table as psql prints it.
func (f *File) doubtPsql(r *rawRecord) {
	if id := r.texts[roleID]; id != "" && (id[0] == '-' || id[0] == '(') && !f.Verbatim && psqlLine.MatchString(trim(id)) {
		f.doubtUser(r, warnPsql, "%.40q is taken for an ID, but looks like a line that psql adds to a table: run psql with --csv, or say --verbatim if it is an ID", trim(id))
	}
}
