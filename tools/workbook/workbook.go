// Package workbook streams the rows of one sheet of an .xlsx file. A cell becomes the text that means the same in a CSV
// file, which is not always what the sheet shows:
//
//	a date, in any format                   2027-06-01 10:00:00
//	a time without a day                    10:00:00
//	a duration, such as [h]:mm              its seconds
//	a number in a format with text          as it is shown: 30 days, 06 12 34 56 78, 50%
//	another number                          all its digits: 1234567.5, or 00123 in a format such as 00000
//	a number of more than 15 digits         1.23456789012346E+17, since a spreadsheet keeps no more
//	a boolean                               TRUE or FALSE
//	an error, a formula never calculated    #N/A
//
// It reads the XML itself, because Excelize 2.11 ends a sheet that is cut off without an error: with --replace, such a file
// would remove a part of a segment. While it streams, Excelize also gives a date as ambiguous text or as a bare number, and
// with the styles of the cells it takes about ten times the memory.
package workbook

import (
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
)

// book is what the sheets of a workbook share.
type book struct {
	HasUTF16 bool // in one of its files, so that U+FFFD may stand for half a character

	files    map[string]*zip.File
	tabs     []tab
	formats  []*format // by a cell's style
	shared   sharedStrings
	from1904 bool // days are counted from 1904, not from 1900
	stale    bool // its writer asks for all formulas to be calculated
}

type tab struct {
	name, file string
	visible    bool
}

// Open opens the sheet of a name, in any case, or the first visible one if the name is "". The caller limits how far the
// archive may inflate.
func Open(from io.ReaderAt, size int64, name string) (*Sheet, error) {
	archive, err := zip.NewReader(from, size)
	if err != nil {
		return nil, damaged(err)
	}
	s := &Sheet{book: book{files: map[string]*zip.File{}}, room: max(workPerByte*size, workFree)}
	for _, f := range slices.Backward(archive.File) { // the first of a name counts
		s.files[keyOf(f.Name)] = f
	}
	related, err := s.readTabs()
	if err != nil {
		return nil, err
	}
	file := ""
	for _, t := range s.tabs {
		if file == "" && (name == "" && t.visible || strings.EqualFold(name, t.name)) {
			s.Name, file = t.name, t.file
		} else if t.visible {
			s.Others = append(s.Others, t.name)
		}
	}
	switch {
	case file == "" && name == "":
		return nil, errors.New("it has no visible sheet with cells")
	case file == "":
		return nil, fmt.Errorf("it has no sheet %q: choose one of %.200q", name, s.Others)
	}
	// Some writers name these files, and leave out one that would be empty. A cell that needs it is an error.
	if styles := related.byKind["styles"]; s.has(styles) {
		err = s.readFormats(styles)
	}
	if shared := related.byKind["sharedStrings"]; s.has(shared) && err == nil {
		err = s.readShared(shared)
	}
	if err == nil {
		err = s.readTotals(file)
	}
	if err == nil {
		err = s.readMerges(file)
	}
	if err == nil {
		s.xml, err = s.open(file)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// readTabs reads the main file of the workbook, and returns the files that it refers to.
func (b *book) readTabs() (related relations, err error) {
	if related, err = b.relationsOf(""); err != nil {
		return related, err
	}
	main := related.byKind["officeDocument"]
	if related, err = b.relationsOf(main); err != nil {
		return related, err
	}
	return related, b.scan(main, visitors{
		{"workbook", "workbookPr"}: func(e element) { b.from1904 = e.flag("date1904") },
		{"workbook", "calcPr"}:     func(e element) { b.stale = e.flag("fullCalcOnLoad") },
		{"sheets", "sheet"}: func(e element) {
			// A sheet whose file is unknown must fail to open, or the next one would be read in its place.
			to, known := related.byID[e.attr("id")]
			if !known {
				to = relation{"worksheet", "the sheet " + e.attr("name")}
			}
			if state := e.attr("state"); to.kind == "worksheet" {
				b.tabs = append(b.tabs, tab{unescape(e.attr("name")), to.file, state == "" || state == "visible"})
			}
		},
	})
}

type relation struct{ kind, file string }

type relations struct {
	byID   map[string]relation
	byKind map[string]string
}

// relationsOf returns the files that a file refers to, or the archive if the name is "".
func (b *book) relationsOf(name string) (relations, error) {
	folder, _ := path.Split(name)
	found := relations{map[string]relation{}, map[string]string{}}
	return found, b.scan(relationsFile(name), visitors{{"Relationships", "Relationship"}: func(e element) {
		file, absolute := strings.CutPrefix(e.attr("Target"), "/")
		if !absolute {
			file = path.Join(folder, file)
		}
		kind := path.Base(e.attr("Type")) // the rest differs in Strict Open XML
		found.byID[e.attr("Id")], found.byKind[kind] = relation{kind, file}, file
	}})
}

func relationsFile(name string) string {
	folder, base := path.Split(name)
	return folder + "_rels/" + base + ".rels"
}

func damaged(err error) error {
	return fmt.Errorf("the workbook is damaged (%w): save it again, or save the sheet as CSV (UTF-8)", err)
}
