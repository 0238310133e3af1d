package source

import (
	"context"
	"fmt"
	"io"
)

// A doubt is a reason to think that the input does not mean what is read from it. There are two kinds, and no warning:
//
//   - A doubt about one record refuses that record: see [Found.Problem].
//   - A doubt about the file is an error of [Source.Read], because records that look right may be wrong too.
//
// Either names the flag that settles it. A command that writes while it reads calls [Files.Check] first.

// doubtFile has a record stop the command, unless [File.Where] leaves it out. The first doubt counts.
func (r *rawRecord) doubtFile(format string, args ...any) {
	if r.doubt == nil {
		r.doubt = fmt.Errorf(format, args...)
	}
}

// doubtChoice is a doubt whether all records of the file are meant.
func (f *File) doubtChoice(r *rawRecord, format string, args ...any) {
	if !f.AllRecords {
		r.doubtFile(format+": choose the records with --where, or say --all-records if you mean all", args...)
	}
}

// KeepPipes copies what the pipes give to temporary files, so that it can be read twice.
func (f *Files) KeepPipes(ctx context.Context) error {
	added, err := f.set.KeepPipes(func(pipe io.Reader) io.Reader { return untilDone(ctx, pipe) })
	f.size += added
	return err
}

// Check reads all files, and returns the error that [Files.Read] would meet. It calls advance for each membership. The
// input must have no pipe: see [Files.KeepPipes].
func (f *Files) Check(ctx context.Context, advance func()) error {
	like := f.like
	defer func() { f.like, f.unwanted = like, 0 }()
	f.like.Notes, f.like.labelled = new(Notes), true
	return f.Read(ctx, "", func(Found) error {
		advance()
		return nil
	})
}
