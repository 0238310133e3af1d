package source

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"headcount/tools/parts"
)

// Files is a [Source] of the memberships in files, folders and zip archives. Each file has its own format and header.
type Files struct {
	like File
	set  *parts.Set

	// How far Read has come.
	size     int64        // bytes of all parts
	position atomic.Int64 // bytes of them that were read; see [untilDone]
	part     int
	unwanted int // parts
}

// OpenFiles finds the files under the paths, of which "-" is standard input. Each will be read with the options of like.
// It refuses an archive that is damaged or inflates too much, and a Parquet file that is incomplete.
func OpenFiles(ctx context.Context, paths []string, like File) (*Files, error) {
	like.clock = time.Now().Unix() // before a pipe is awaited
	set, err := parts.List(ctx, paths, func(pipe io.Reader) io.Reader { return untilDone(ctx, pipe) })
	if err != nil && ctx.Err() != nil {
		return nil, errors.New("interrupted")
	} else if err != nil {
		return nil, err
	}
	f := &Files{like: like, set: set}
	f.like.Path = set.Identity
	for _, part := range set.Parts {
		if err := f.check(part); err != nil {
			set.Close()
			return nil, fmt.Errorf("%s: %w", part.Name, err)
		}
		f.size += part.Size
	}
	return f, nil
}

// Close frees the archives and temporary files.
func (f *Files) Close() { f.set.Close() }

// Only returns the name of the file if just one file was named. Otherwise it returns "", and each record's place and each
// error includes the name of its file.
func (f *Files) Only() string {
	if f.set.Single {
		return f.set.Parts[0].Name
	}
	return ""
}

// LeftOut returns the names of hidden files and folders that may hold records, and are not read.
func (f *Files) LeftOut() []string { return f.set.LeftOut }

// Unfinished returns the name of a left-out file or folder that a job or a copy has yet to finish, or "".
func (f *Files) Unfinished() string { return f.set.Unfinished }

func (f *Files) notes() *Notes { return f.like.Notes }

// Covers reports whether a path is one of the files, or in one of the folders.
func (f *Files) Covers(path string) bool { return f.set.Covers(path) }

// Name implements [Source]. The name changes with the set of files, and with the size or the modification time of any file.
func (f *Files) Name() string { return f.like.Name() }

// AreNamedIn reports whether a name is that of the same, unchanged files, whatever the options were. See [File.Name].
func (f *Files) AreNamedIn(name string) bool {
	_, afterFormat, _ := strings.Cut(name, " ")
	return strings.HasPrefix(afterFormat, f.like.Path+" by ")
}

// Estimate implements [Source].
func (f *Files) Estimate(context.Context) int64 { return -1 }

// Read implements [Source]. A mark is the number of a file, a colon and the mark within that file. With a single file, it is
// only the mark within that file.
func (f *Files) Read(ctx context.Context, mark string, take func(Found) error) error {
	if err := f.readParts(ctx, mark, take); err != nil || mark != "" {
		return err
	}
	return f.like.checkMarksMatched()
}

func (f *Files) readParts(ctx context.Context, mark string, take func(Found) error) error {
	f.position.Store(0)
	if f.set.Single {
		return f.readPart(ctx, f.set.Parts[0], mark, take)
	}
	number, mark, _ := strings.Cut(mark, ":")
	first, err := parseMark(number)
	if err != nil {
		return err
	}
	behind, empty := int64(0), 0
	for i, part := range f.set.Parts {
		f.part = i
		f.position.Store(behind)
		if behind += part.Size; int64(i) < first {
			continue
		}
		var refusal error // of take, which names its own places
		err := f.readPart(ctx, part, mark, func(found Found) error {
			refusal = take(found)
			return refusal
		})
		switch mark = ""; {
		case refusal != nil:
			return refusal
		case errors.Is(err, ErrEmptyFile): // Spark writes one for a task without rows
			empty++
		case err != nil:
			return fmt.Errorf("%s: %w", part.Name, err)
		}
	}
	if empty == len(f.set.Parts) {
		return fmt.Errorf("%s is empty, and no other file has records", f.set.Parts[0].Name)
	}
	return nil
}

// check finds what is wrong with a part as a whole, so that the import need not stop in the middle.
func (f *Files) check(part parts.Part) error {
	switch asParquet := f.like.Format == Parquet; {
	case part.IsParquet && !asParquet && f.like.Format != AnyFormat:
		return fmt.Errorf("it is Parquet, and --from says %s: leave out --from", f.like.Format)
	case part.IsParquet && f.like.Header != nil:
		return errors.New("it is Parquet, which names its columns: choose among them with --columns, and leave out --header")
	case asParquet && !part.IsParquet && (part.Size > 0 || f.set.Single):
		return errors.New("it is not Parquet: leave out --from")
	case part.IsWorkbook && f.like.Format != Workbook && f.like.Format != AnyFormat:
		return fmt.Errorf("it is a workbook, and --from says %s: leave out --from", f.like.Format)
	case !part.IsWorkbook && (f.like.Format == Workbook || f.like.Sheet != "" && f.set.Single):
		return errors.New("it is not an .xlsx workbook: leave out --from and --sheet")
	}
	file := f.like
	file.Notes = nil
	if _, err := file.inPartitions(f.partitionsOf(part), nil); err != nil || file.unwanted || !part.IsParquet || !part.OnDisk {
		return err
	}
	table, done, err := openParquet(part)
	if err != nil {
		return err
	}
	defer done()
	_, err = file.parquetRows(table, 0)
	return err
}

// partitionsOf returns the folders that count as a part's columns. For a single file, --segment wins over its folder.
func (f *Files) partitionsOf(part parts.Part) []parts.Partition {
	if !f.set.Single || f.like.Segment == "" {
		return part.Partitions
	}
	return slices.DeleteFunc(slices.Clone(part.Partitions), func(p parts.Partition) bool {
		r, ok := roleOf(p.Column, nil)
		return ok && r == roleSegment
	})
}

func (f *Files) readPart(ctx context.Context, part parts.Part, mark string, take func(Found) error) error {
	file := f.like
	if !f.set.Single {
		file.placePrefix, file.markPrefix = part.Name+": ", strconv.Itoa(f.part)+":"
	}
	take, err := file.inPartitions(f.partitionsOf(part), take)
	if err != nil {
		return err
	}
	if file.unwanted {
		f.unwanted++
		return nil
	}
	err = f.readAs(ctx, &file, part, mark, take)
	if other, ok := errors.AsType[*otherSegment](err); ok && f.like.Segment == "" {
		return fmt.Errorf("a record has the segment %.130q, and the name of its folder says %q: rename the folder, or the column", other.title, other.given)
	}
	return err
}

func (f *Files) readAs(ctx context.Context, file *File, part parts.Part, mark string, take func(Found) error) error {
	begin := f.position.Load()
	if part.IsParquet {
		return file.readParquet(ctx, part, mark, take, func(fraction float64) { f.position.Store(begin + int64(fraction*float64(part.Size))) })
	}
	if part.IsWorkbook {
		return file.readWorkbook(ctx, part, mark, take)
	}
	from, err := part.Open()
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }() // it was only read
	tracked := &tracked{from: from, position: &f.position}
	if file.From = tracked; part.OnDisk {
		file.From = trackedFile{tracked, from.(io.Seeker), begin}
	}
	return file.Read(ctx, mark, take)
}

// tracked adds what it reads to a position.
type tracked struct {
	from     io.Reader
	position *atomic.Int64
}

func (t *tracked) Read(p []byte) (int, error) {
	n, err := t.from.Read(p)
	t.position.Add(int64(n))
	return n, err
}

// trackedFile can also be read again, as [File] does to find fields in JSON.
type trackedFile struct {
	*tracked
	file  io.Seeker
	begin int64
}

func (t trackedFile) Seek(offset int64, whence int) (int64, error) {
	at, err := t.file.Seek(offset, whence)
	t.position.Store(t.begin + at)
	return at, err
}
