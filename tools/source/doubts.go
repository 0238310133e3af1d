package source

import "fmt"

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
