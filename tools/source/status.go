package source

import (
	"regexp"
	"slices"
	"strings"

	"headcount/internal/record"
)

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
	switch saysNo, mark := wayByName(column), markOf(column); {
	case namesVerdict.MatchString(name):
		return statusClass
	case namesApproval.MatchString(name), namesChoice.MatchString(name) && !strings.Contains(name, "keep"),
		mark == record.MarkDeleted, mark == record.MarkDeletedAt:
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
func (f *File) doubtStatus(r *rawRecord, c *sieveColumn, value string, leaves bool) {
	if c.isMark && !leaves { // an addition needs no mark of deletion
		return
	}
	isChosen := c.tested() || f.isMarkedRemoval(r)
	first, seen := f.Notes.statuses[c.plainName]
	if seen && value == first.text {
		return
	}
	switch class := c.classOf(value); {
	case isDeclined(value), class.meaning == notMeant && !isChosen:
		f.doubtChoice(r, "the column %.100q says %.40q, so the record may not be meant", c.name, value)
	case isChosen:
	case seen && class != first.class:
		f.doubtChoice(r, "the column %.100q has both %.40q and %.40q, so only some records may be meant", c.name, first.text, value)
	case !seen && len(f.Notes.statuses) < namesKeptMax:
		if f.Notes.statuses == nil {
			f.Notes.statuses = map[string]firstValue{}
		}
		class.word = strings.Clone(class.word)
		f.Notes.statuses[c.plainName] = firstValue{strings.Clone(value), class}
	}
}
