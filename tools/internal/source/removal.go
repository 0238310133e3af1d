package source

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Removal says which values of a column mark a removal, as the tools that capture changes write them.
type Removal struct {
	Values []string // in any case; none: true, or the time of the deletion
}

// The names, as [plainName] has them, of the columns in which such tools mark deleted rows: those of Airbyte, Fivetran and
// Stitch, and those of DMS, Debezium, Qlik, SQL Server and Delta Lake.
var (
	namesDeleted   = regexp.MustCompile(`deleted(at|on|date|time|timestamp|flag)?$`)
	namesOperation = regexp.MustCompile(`^op(type)?$|oper(ation)?$|changetype$`)
)

// isMarkColumn reports whether a column tells the deleted rows from the others, by its name.
func isMarkColumn(column string) bool {
	name := plainName(column)
	return namesDeleted.MatchString(name) || namesOperation.MatchString(name)
}

// isDeletion reports whether a value in a column of operations is that of a deleted row.
func isDeletion(value string) bool { return value == "D" || value == "d" || isRefusal(value) }

func isTrue(value string) bool {
	return slices.ContainsFunc([]string{"1", "1.0", "t", "true", "y", "yes", "on"}, func(yes string) bool { return strings.EqualFold(value, yes) })
}

// aTime matches the beginning of a date, and Unix time in any unit, from the years since 1973.
var aTime = regexp.MustCompile(`^([1-9]\d{8}|(19[89]|[2-8]\d\d)\d[-/.]\d|\d\d?[-/.]\d\d?[-/.](19[89]|[2-8]\d\d)\d)`)

// removesAll reports whether every record of the file is a removal.
func (f *File) removesAll() bool { return f.removed || f.Remove || f.IDsOnly }

// removes reports whether a record ends its memberships.
func (f *File) removes(r *rawRecord) bool {
	remove, _ := f.removal(r.texts[roleRemove])
	return remove || f.removesAll()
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
			problem = fmt.Sprintf("its removal is %.40q: write true or false, or say which values remove with --remove-if", trim(cell))
		}
		return remove, problem
	case isSheetError(trim(cell)):
		return false, fmt.Sprintf("its removal is %s, the error of a formula: correct the sheet, and save it again", trim(cell))
	case len(f.RemoveIf.Values) > 0:
		remove = slices.ContainsFunc(f.RemoveIf.Values, func(mark string) bool { return strings.EqualFold(value, mark) })
		if !remove && isDeletion(value) {
			f.Notes.warn(warnOtherMark, "its removal is %.40q, which --remove-if does not name, so the user is added: name that value too if it marks a deleted row", value)
		}
		return remove, ""
	case value == "", isFalse(value):
		return false, ""
	case isTrue(value), aTime.MatchString(value):
		return true, ""
	default:
		return false, fmt.Sprintf("its removal is %.40q, which is neither true, false nor the time of a deletion: give the values that remove, like --remove-if Op=D", value)
	}
}

// removalAdvice returns the flag that makes a value of a column a removal.
func removalAdvice(column, value string) string {
	if isTrue(value) || aTime.MatchString(value) {
		return fmt.Sprintf("--remove-if '%.100s'", column)
	}
	return fmt.Sprintf("--remove-if '%.100s=%.40s'", column, value)
}
