package source

import (
	"context"
	"fmt"
	"io"
	"strconv"
)

// emitter hands the records of one file to an import, whatever the file's format.
type emitter struct {
	file   *File
	unit   string // what record.line counts, and a space
	place  string // the unit, behind the name of one of several files
	take   func(Found) error
	titles []string // of the last record
}

// emitter returns an emitter that names places by a unit, such as "line" or "row".
func (f *File) emitter(unit string, take func(Found) error) *emitter {
	return &emitter{file: f, unit: unit + " ", place: f.placePrefix + unit + " ", take: take}
}

// emitAll hands over the records after the first so many. For halved, see [File.plainText].
func (e *emitter) emitAll(ctx context.Context, from records, after int64, halved bool) (err error) {
	var r rawRecord
	for number := int64(1); err == nil; number++ {
		r = rawRecord{}
		err = from.next(&r)
		if ctx.Err() != nil {
			return ctx.Err() // the record may be incomplete
		}
		if err != nil || number <= after || r.empty {
			continue
		}
		r.mayBeHalved = halved
		err = e.emit(&r, number)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// emit hands over a [Found] for each segment of a record, or one with its problem. number counts the file's records
// from 1. Only the last has it as its mark, so that an import that resumes within the record reads all of it again.
func (e *emitter) emit(r *rawRecord, number int64) error {
	if r.unwanted {
		e.file.skip(r)
		e.file.Notes.countUnwanted()
		return nil
	}
	if r.doubt != nil {
		return e.stop(r, r.doubt)
	}
	var found Found
	titles, err := e.file.read(&found, r, e.titles[:0])
	if e.titles = titles; err != nil {
		return e.stop(r, err)
	}
	if found.Problem != "" {
		titles = append(titles[:0], found.Segment)
	}
	e.file.Notes.count(len(titles))
	for i, title := range titles {
		if found.Segment = title; i == len(titles)-1 {
			e.locate(&found, r.line, number)
		} else if i == 0 {
			e.locate(&found, r.line, number-1)
		}
		if err := e.compare(&found, r); err != nil {
			return e.stop(r, err)
		}
		e.file.Notes.handOver(&found)
		if err := e.take(found); err != nil {
			return err
		}
		found.Trimmed = 0
	}
	return nil
}

// compare returns the doubt that a membership raises beside the earlier ones.
func (e *emitter) compare(found *Found, r *rawRecord) error {
	f := e.file
	if f.Notes == nil || found.Problem != "" || f.IDsOnly {
		return nil
	}
	if !f.Verbatim {
		if err := f.Notes.spellings.add(found.Segment, f.OptOuts); err != nil {
			return err
		}
	}
	if found.Order != "" {
		return f.watchOrder(found, r)
	}
	return nil
}

// stop puts the place of a record in front of the error that it has caused.
func (e *emitter) stop(r *rawRecord, err error) error {
	return fmt.Errorf("%s%d: %w", e.unit, r.line, err)
}

func (e *emitter) locate(found *Found, line int, number int64) {
	if found.Place, found.Mark = e.place, e.file.markPrefix; e.file.labelled && line > 0 {
		found.Line, found.number = int64(line), number
		return
	}
	found.Place += strconv.Itoa(line)
	found.Mark += strconv.FormatInt(number, 10)
}
