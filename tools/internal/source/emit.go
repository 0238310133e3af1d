package source

import (
	"fmt"
	"strconv"
	"strings"
)

// emitter hands the records of one file to an import, whatever the file's format.
type emitter struct {
	file   *File
	unit   string // what record.line counts, and a space
	take   func(Found) error
	titles []string // of the last record
}

// emitter returns one whose places are called by a unit, such as "line" or "row".
func (f *File) emitter(unit string, take func(Found) error) *emitter {
	return &emitter{file: f, unit: unit + " ", take: take}
}

// emit hands over a [Found] for each segment of a record, or one with its problem. number counts the file's records
// from 1. Only the last has it as its mark, so that an import that resumes within the record reads all of it again.
func (e *emitter) emit(r *record, number int64) error {
	found, titles, err := e.file.read(r, e.titles[:0])
	e.titles, found.Place = titles, e.unit+strconv.Itoa(r.line)
	if err != nil {
		return fmt.Errorf("%s: %w", found.Place, err)
	}
	if found.Problem != "" {
		titles = append(titles[:0], found.Segment)
	} else if !r.listed {
		e.warnOfLists(titles)
	}
	if e.file.Notes.count(len(titles)); len(titles) > 1 {
		found.Mark = strconv.FormatInt(number-1, 10)
	}
	for i, title := range titles {
		if found.Segment = title; i == len(titles)-1 {
			found.Mark = strconv.FormatInt(number, 10)
		}
		e.file.Notes.handOver(&found)
		if err := e.take(found); err != nil {
			return err
		}
		found.Trimmed = 0
	}
	return nil
}

func (e *emitter) warnOfLists(titles []string) {
	f := e.file
	if !f.Notes.wants(warnList) || f.Verbatim || f.Segment != "" {
		return
	}
	for _, title := range titles {
		// A title that has one of the separators was in quotes.
		if separator := listSeparator(title); separator != "" && !strings.Contains(f.Separators, separator) {
			f.Notes.warn(warnList, "the segment %q looks like a list, and is taken for one title: if it is a list, say --split-segments '%s'", title, f.Separators+separator)
		}
	}
}
