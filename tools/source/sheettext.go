package source

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// SheetMark stands before the header of an export for spreadsheets, which thus has a column 'id. In such a file, an
// apostrophe in front is never part of a name. Names alone cannot tell that: in other files, among them the exports of
// earlier releases, '90s is a name. Unlike quotes and a byte order mark, the header is kept when a spreadsheet saves.
const SheetMark = "'"

// withoutMark takes [SheetMark] out of the names of columns, and notes that it was there.
func (h header) withoutMark() header {
	if i := slices.Index(h.names, SheetMark+DefaultColumns[roleID]); i >= 0 {
		h.names, h.marked = slices.Clone(h.names), true
		h.names[i] = DefaultColumns[roleID]
	}
	return h
}

// unmark removes the apostrophes from a row below [SheetMark]. A spreadsheet has left such fields alone, and words too.
func (h *header) unmark(r *rawRecord, fields []string) {
	r.mayHaveApostrophe = false
	for i, field := range fields {
		name, had := strings.CutPrefix(strings.TrimPrefix(field, byteOrderMark), "'") // joined files repeat the header
		if had {
			fields[i] = name
		}
		if what := slices.Index(h.at[:], i); what >= 0 {
			r.isText[what] = r.isText[what] || had || strings.IndexFunc(name, unicode.IsLetter) == 0
		}
	}
}

// sheetDigitsMax is how many digits a spreadsheet shows of a number.
const sheetDigitsMax = 11

// CSVText returns a name as it is written in a CSV without [SheetMark]. A name that [fromSheetText] would change gets an
// extra apostrophe.
func CSVText(name string) string {
	if fromSheetText(name) != name {
		return "'" + name
	}
	return name
}

// fromSheetText reads a name of a CSV without [SheetMark]. It removes the apostrophe that earlier releases put before
// formulas and numbers, so its rule must not change.
func fromSheetText(text string) string {
	if name, found := strings.CutPrefix(text, "'"); found && isFormulaOrNumber(strings.TrimLeft(name, "'")) {
		return name
	}
	return text
}

func isFormulaOrNumber(name string) bool {
	if name == "" || strings.ContainsRune("=+-@", rune(name[0])) {
		return name != ""
	}
	if n, err := strconv.Atoi(name); err == nil && strconv.Itoa(n) == name && len(name) <= sheetDigitsMax {
		return false
	}
	_, err := strconv.ParseFloat(name, 64)
	return err == nil
}
