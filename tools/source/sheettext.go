package source

import (
	"slices"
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
			r.isExact[what] = had
			r.isText[what] = r.isText[what] || had || strings.IndexFunc(name, unicode.IsLetter) == 0
		}
	}
}
