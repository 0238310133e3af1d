// Package source reads memberships from CSV, COPY, JSON, Parquet and .xlsx files, folders and archives of them, and PostgreSQL.
//
// [Files] opens each part. [File] finds out its format, delimiter, header and escapes, and cuts it into records. [Values]
// reads their names and expiries, which go to the caller as a [Found] each. It holds one record at a time, and of
// Parquet a page of each column that it reads.
//
// Imports, erasures and lookups all read their files here, with the same doubts: see doubts.go.
package source

import (
	"context"
	"strconv"

	"headcount/client"
)

// Source is where an import reads memberships.
type Source interface {
	// Name identifies the source and how it is read. Marks of other sources are not valid here.
	Name() string

	// Estimate returns about how many memberships there are, -1: unknown.
	Estimate(ctx context.Context) int64

	// Read calls take with all memberships, always in the same order, from mark on ("": from the beginning), or from a little
	// before it. It stops at the first error of take.
	Read(ctx context.Context, mark string, take func(Found) error) error
}

// Found is one record of a source, or one membership of a record with several segments.
type Found struct {
	client.Membership

	Remove  bool // the membership ends
	Order   client.Order
	Trimmed int    // names that had spaces around them
	Problem string // why it is not a valid membership; "": it is
	Place   string // in the source, for people: "line 17"
	Mark    string // in the source, to continue from later; "": none

	Note string // how the source is read, from here on; "": as before

	// The numbers that end Place and Mark, while [ReadLabelled] leaves them out. Else Line is 0.
	Line, number int64
}

// Label is a record's place, which messages show, or its mark, from which reading can resume.
type Label struct {
	text   string
	number int64 // follows the text; -1: none
}

func (l Label) String() string {
	if l.number < 0 {
		return l.text
	}
	return l.text + strconv.FormatInt(l.number, 10)
}

// Labels returns the place and the mark of a record.
func Labels(f *Found) (place, mark Label) {
	if f.Line == 0 {
		return Label{f.Place, -1}, Label{f.Mark, -1}
	}
	return Label{f.Place, f.Line}, Label{f.Mark, f.number}
}

// ReadLabelled is [Source.Read] for a caller that takes places and marks from [Labels]. Few labels are ever used, and
// formatting all of them would be a tenth of an import's work.
func ReadLabelled(ctx context.Context, from Source, mark string, take func(Found) error) error {
	if f, ok := from.(*Files); ok {
		f.like.labelled = true
		defer func() { f.like.labelled = false }()
	}
	return from.Read(ctx, mark, take)
}

// Progress says how much of the input has been read. Records are counted only for files that have [Notes].
type Progress struct {
	Records    int64
	EmptyLists int64 // records without a segment
	LongLists  int64 // records with several

	// What does not meet [File.Where], and is not counted above.
	Unwanted      int64           // records
	UnwantedFiles int             // by the names of their folders
	Skipped       map[string]bool // their titles, as far as they are known and no condition excludes them

	Note string // that no record has handed over

	Cleaned      int64  // names that had invisible characters around them
	FirstCleaned string // as it was written
	Invisible    []rune // those characters

	File, Files int   // of [Files]: the one that is being read, from 1, and how many there are
	Read, Size  int64 // their bytes
}

// ProgressOf returns the progress of a source. Only a [File] or [Files] has counts.
func ProgressOf(from Source) (p Progress) {
	if files, ok := from.(interface{ notes() *Notes }); ok && files.notes() != nil {
		p = files.notes().progress
		p.Note = files.notes().note
	}
	if f, ok := from.(*Files); ok {
		p.File, p.Files, p.Read, p.Size = f.part+1, len(f.set.Parts), f.position.Load(), f.size
		p.UnwantedFiles = f.unwanted
	}
	return p
}
