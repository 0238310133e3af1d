package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

// searchBytesMax is how much of a pipe is kept in memory while it is searched for fields.
const searchBytesMax = 16 << 20

var errSearchedEnough = errors.New("no more can be kept")

// withFieldsFound returns the file's bytes, once it has seen each field that [File.Columns] or [File.Where] names in some object.
//
// JSON has no header, and an object may leave out a field that has no value. So a misspelt name shows only at the end
// of the file, when all records would have been posted with the default in its place. The search ends at the first
// objects if the names are right. An import that resumes has made it before, and a stream cannot wait for it. Once a file has had the fields, a later
// one may lack them, since all their values may be null there: but see [File.doubtSpelling].
func (f *File) withFieldsFound(ctx context.Context, resumed bool) (io.Reader, error) {
	input := untilDone(ctx, f.From)
	sought := absent(f.namedByFlags(f.Columns), nil)
	if resumed {
		f.Notes.foundFields()
	}
	if len(sought) == 0 || resumed || f.Notes.hasFields() {
		return input, nil
	}
	if seeker, ok := f.From.(io.Seeker); ok {
		if start, err := seeker.Seek(0, io.SeekCurrent); err == nil { // a pipe is an os.File too
			if err = f.findFields(input, sought); err == nil {
				_, err = seeker.Seek(start, io.SeekStart)
			}
			return input, err
		}
	}
	var kept bytes.Buffer
	err := f.findFields(reader(func(p []byte) (int, error) {
		if kept.Len() >= searchBytesMax {
			return 0, errSearchedEnough
		}
		return io.TeeReader(input, &kept).Read(p)
	}), sought)
	return io.MultiReader(&kept, input), err
}

// findFields fails if a file has objects, and none has one of the sought fields.
func (f *File) findFields(input io.Reader, sought []string) error {
	text, _, err := f.plainText(input)
	if err != nil {
		return err
	}
	head, _ := f.headOf(text) // plainText has read it
	if f.formatOf(head) != JSON {
		return nil
	}
	o := &objects{file: &File{}}
	from, err := openObjects(text, head, o)
	var first []string
	for err == nil && len(sought) > 0 {
		err = from.next(new(rawRecord))
		if !slices.Equal(f.columnsAmong(o.names), f.Columns) {
			sought = absent(sought, []string{f.Columns[roleRemove]})
		}
		if sought = absent(sought, o.names); first == nil {
			first = o.names
		}
	}
	switch {
	case len(sought) == 0:
		f.Notes.foundFields()
		return nil
	case err == io.EOF && first == nil:
		return nil
	case err == io.EOF:
		return fmt.Errorf("there is no field %q in any record, and nothing of the file was posted: correct --columns or --where; the first record has %.200q", sought[0], first)
	case errors.Is(err, errSearchedEnough):
		return fmt.Errorf("there is no field %q in the first %d MiB, and none of the records in that part was posted: correct --columns or --where, or import a plain file, which is searched to its end; the first record has %.200q", sought[0], searchBytesMax>>20, first)
	}
	return err
}

// namedByFlags returns the fields that the options name, with these columns for the roles.
func (f *File) namedByFlags(columns []string) []string {
	return slices.Concat(f.whereColumns(), columns, []string{f.OrderBy})
}

// doubtSpelling doubts an object that lacks a field which an option names, and has one that is spelled nearly so.
func (f *File) doubtSpelling(names []string) error {
	for _, name := range absent(f.namedByFlags(f.columnsAmong(names)), names) {
		if i := slices.IndexFunc(names, func(other string) bool { return plainName(other) == plainName(name) }); i >= 0 {
			return fmt.Errorf("it has the field %.100q in place of %q, which --columns or --where names: import such records by themselves, with their own spelling", names[i], name)
		}
	}
	return nil
}
