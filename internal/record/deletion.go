package record

import (
	"regexp"
	"strings"
)

// Mark is a kind of field with which change data capture tools tell deleted rows from the others. A record that has such a
// mark must not be taken for an addition.
type Mark uint8

// The kinds of marks.
const (
	NoMark        Mark = iota
	MarkDeleted        // true, or the time of the deletion: Debezium, Fivetran
	MarkDeletedAt      // the same, under the name of a time: Airbyte, Stitch
	MarkOperation      // a word such as d or DELETE: Debezium, DMS, Qlik, Delta Lake, MongoDB, Snowflake
	MarkCode           // 1 for a deletion: SQL Server
)

// markName is the name of a mark in lower case, with only its letters.
type markName struct {
	letters string
	whole   bool // otherwise it is the end of a name, as in _fivetran_deleted
	mark    Mark
}

// markNames are indexed by their last two letters, because every extra key of a log shipper is looked up here.
var markNames = func() (byEnd [256][]markName) {
	add := func(mark Mark, whole bool, names ...string) {
		for _, letters := range names {
			end := endOf([]byte(letters))
			byEnd[end] = append(byEnd[end], markName{letters, whole, mark})
		}
	}
	add(MarkDeletedAt, false, "deletedat", "deletedon", "deleteddate", "deletedtime", "deletedtimestamp")
	add(MarkDeleted, false, "deleted", "deletedflag")
	add(MarkDeleted, true, "delete", "isdelete", "remove", "removed", "isremoved")
	add(MarkOperation, false, "operation", "operationtype", "changeoper", "changetype")
	add(MarkOperation, true, "op", "optype", "oper", "metadataaction")
	return byEnd
}()

// endOf hashes the last two letters of a name, whatever their case.
func endOf(name []byte) byte { return name[len(name)-2]<<4 | name[len(name)-1]&0xf }

func isSeparator(b byte) bool { return b == '_' || b == '-' || b == '.' || b == '$' || b == ' ' }

// MarkOf returns the kind of mark that a field is by its name, whatever its case and the separators around its words.
func MarkOf(name []byte) Mark {
	if name = withoutLastSeparators(name); len(name) < 2 {
		return NoMark
	}
	candidates := markNames[endOf(name)]
	for i := range candidates {
		if c := &candidates[i]; len(name) >= len(c.letters) && c.matches(name) {
			if string(name) == "__$operation" {
				return MarkCode
			}
			return c.mark
		}
	}
	return NoMark
}

func (m *markName) matches(name []byte) bool {
	for i := len(m.letters) - 1; i >= 0; i-- {
		if len(name) == 0 || name[len(name)-1]|0x20 != m.letters[i] {
			return false
		}
		name = withoutLastSeparators(name[:len(name)-1])
	}
	return len(name) == 0 || !m.whole && !endsInNegation(name)
}

// endsInNegation reports whether the beginning of a name turns its end around, as in not_deleted and isUndeleted.
func endsInNegation(begin []byte) bool {
	for _, word := range [...]string{"not", "non", "un"} {
		at := len(begin) - len(word)
		if at < 0 || !strings.EqualFold(string(begin[at:]), word) {
			continue
		}
		if at == 0 || isSeparator(begin[at-1]) || begin[at] < 'a' { // run_deleted is a mark
			return true
		}
	}
	return false
}

func withoutLastSeparators(name []byte) []byte {
	for len(name) > 0 && isSeparator(name[len(name)-1]) {
		name = name[:len(name)-1]
	}
	return name
}

// noDeletion matches the numbers and dates that stand for "not deleted": zero and below, the zero times of MySQL, Go, SQL Server
// and Unix, and years from 2100 on.
var noDeletion = regexp.MustCompile(`^(0*\.?0*$|-|(0000|0001|1753|1900|1969|1970|2[1-9]\d\d|[3-9]\d\d\d)[-/])`)

// SaysDeleted reports whether the value of a mark is that of a deleted row. The value is a string without its quotes, or a literal.
func (m Mark) SaysDeleted(value []byte) bool {
	var room [len("undefined")]byte
	word := room[:0]
	if len(value) <= len(room) {
		for _, b := range value {
			word = append(word, b|0x20) // lower case; digits stay as they are
		}
	}
	switch m {
	case MarkDeleted, MarkDeletedAt:
		switch string(word) {
		case "-1", "-1.0": // true in Access and Visual Basic, but no time
			return m == MarkDeleted
		case "0", "f", "false", "n", "no", "off", "null", "none", "nil", "nan", "nat", "undefined":
			return false
		}
		return string(value) != `\N` && !noDeletion.Match(value)
	case MarkOperation:
		switch string(word) {
		case "d", "delete", "deleted", "remove", "removed":
			return true
		}
	case MarkCode:
		return string(value) == "1"
	}
	return false
}
