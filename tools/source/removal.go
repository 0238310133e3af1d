package source

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"headcount/internal/record"
)

// Removal says which values of a column mark a record as a removal, as in the output of change data capture tools.
type Removal struct {
	Values []string // in any case; none: true, or the time of the deletion
}

// markOf returns the kind of mark with which a column tells the deleted rows from the others, by its name.
func markOf(column string) record.Mark { return record.MarkOf([]byte(column)) }

// isDeletion reports whether a value in a column of operations is that of a deleted row.
func isDeletion(value string) bool {
	return record.MarkOperation.SaysDeleted([]byte(value)) || isRefusal(value)
}

func isTrue(value string) bool {
	return slices.ContainsFunc([]string{"1", "1.0", "t", "true", "y", "yes", "on"}, func(yes string) bool { return strings.EqualFold(value, yes) })
}

// aTime matches the beginning of a date, and Unix time in any unit, from the years since 1973.
var aTime = regexp.MustCompile(`^([1-9]\d{8}|(19[89]|[2-8]\d\d)\d[-/.]\d|\d\d?[-/.]\d\d?[-/.](19[89]|[2-8]\d\d)\d)`)

// zeroTime matches what MySQL, Unix and Go write for no time, the last two in any zone.
var zeroTime = regexp.MustCompile(`^(0000-00-00|0001-01-01|1970-01-01|1969-12-31)($|[T ])`)

// isPastTime reports whether a value is written as an expiry may be, such as 2 Jan 2027. A time far ahead stands for "not deleted".
func (f *File) isPastTime(value string) bool {
	seconds, err := f.Instants.Expiry(value)
	return err == nil && seconds < time.Now().Add(48*time.Hour).Unix()
}

// marks is what the column of the removal has held, with [Removal.Values].
type marks struct {
	matched   bool
	yes       string // a value that says true, if there was one
	hasOthers bool   // some value says neither true nor false
}

// checkMark doubts a value that means the same as one of [Removal.Values], and is spelled otherwise.
func (f *File) checkMark(cell string, matched bool) error {
	if f.RemoveIf == nil || len(f.RemoveIf.Values) == 0 || f.Notes == nil {
		return nil
	}
	seen, value := &f.Notes.marks, valueOf(cell)
	switch given := f.RemoveIf.Values; {
	case matched:
		seen.matched = true
	case isTrue(value) && slices.ContainsFunc(given, isTrue), isFalse(value) && slices.ContainsFunc(given, isFalse):
		return f.unmatched(value)
	case isDeletion(value) && !f.AllRecords:
		return fmt.Errorf("%w, or say --all-records if it marks no removal", f.unmatched(value))
	case isTrue(value) && seen.yes == "":
		if seen.yes = strings.Clone(value); f.Stream { // its end may never come
			return f.checkMarksMatched()
		}
	case !isTrue(value) && !isFalse(value) && value != "":
		seen.hasOthers = true
	}
	return nil
}

// checkMarksMatched doubts words that have matched nothing in a column of truth values. Numbers may be codes that were not needed.
func (f *File) checkMarksMatched() error {
	if f.RemoveIf == nil || f.Notes == nil {
		return nil
	}
	isWord := func(mark string) bool { return !isFalse(mark) && !isDecimal(mark) }
	if seen := f.Notes.marks; seen.yes != "" && !seen.matched && !seen.hasOthers && slices.ContainsFunc(f.RemoveIf.Values, isWord) {
		return f.unmatched(seen.yes)
	}
	return nil
}

func (f *File) unmatched(value string) error {
	return fmt.Errorf("the --remove-if column contains %.40q, but the flag lists only %q, so users with that value would be added instead of removed: add the value to --remove-if", value, f.RemoveIf.Values)
}

// removesAll reports whether every record of the file is a removal.
func (f *File) removesAll() bool { return f.removed || f.Remove || f.IDsOnly }

// removes reports whether a record ends its memberships.
func (f *File) removes(r *rawRecord) bool {
	remove, _ := f.removal(r.texts[roleRemove])
	return remove || f.removesAll()
}

// isMarkedRemoval reports whether a record is a removal in a file that may also have additions.
func (f *File) isMarkedRemoval(r *rawRecord) bool { return !f.removesAll() && f.removes(r) }

// leaves reports whether a record ends its memberships, or is an opt-out.
func (f *File) leaves(r *rawRecord) bool {
	return f.removes(r) || !r.listed && slices.Contains(f.OptOuts, cmp.Or(f.Segment, trim(r.texts[roleSegment])))
}

// removal reads a cell in the column of the removal.
func (f *File) removal(cell string) (remove bool, problem string) {
	if cell == "" {
		return false, ""
	}
	switch value := valueOf(cell); {
	case f.RemoveIf == nil:
		remove, err := strconv.ParseBool(trim(cell))
		if err != nil && trim(cell) != "" {
			problem = fmt.Sprintf("its removal field is %.40q: write true or false, or say which values remove with --remove-if", trim(cell))
		}
		return remove, problem
	case isSheetError(trim(cell)):
		return false, fmt.Sprintf("its removal field is %s, the error of a formula: correct the sheet, and save it again", trim(cell))
	case len(f.RemoveIf.Values) > 0:
		return slices.ContainsFunc(f.RemoveIf.Values, func(mark string) bool { return strings.EqualFold(value, mark) }), ""
	case value == "", isFalse(value), zeroTime.MatchString(value):
		return false, ""
	case isTrue(value), aTime.MatchString(value), f.isPastTime(value):
		return true, ""
	default:
		return false, fmt.Sprintf("its removal field is %.40q, which is neither true, false nor the time of a deletion: give the values that remove, like --remove-if Op=D", value)
	}
}
