// Package parts turns the paths that an import is given into the files to read: it looks into folders, also of S3,
// and zip archives, and leaves out what Spark, Hive, Redshift, Athena and desktops write beside the data.
package parts

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"headcount/internal/s3"
	"headcount/tools/columnar"
)

// Set holds the files of one import, in the order in which to read them.
type Set struct {
	Parts      []Part
	LeftOut    []string // names of what is hidden, and is not known to hold no records
	Unfinished string   // a name that shows that a job or a copy has not ended; "": none
	Single     bool     // one file was named, which is the only part

	// Identity changes when a file is added, removed or changed. The identity of a single file is in state files of all releases.
	Identity string

	stamps  []string      // of all files
	seen    []fs.FileInfo // all files and folders
	closers []io.Closer
}

// Stdin is the path that stands for standard input.
const Stdin = "-"

// List finds the parts. guard wraps what is read from a pipe, which may block. Objects of S3 can be read until ctx ends.
func List(ctx context.Context, paths []string, guard func(io.Reader) io.Reader) (_ *Set, err error) {
	l := lister{Set: &Set{Single: len(paths) == 1}, guard: guard}
	defer func() {
		if err != nil {
			l.Close()
		}
	}()
	for _, path := range paths {
		wanted := true
		if name := filepath.Base(path); len(paths) > 1 && (isMarker(name) || isUnfinished(name) || tableKind(name) != "") {
			wanted, err = l.wants(name, shown(path)) // the shell has expanded a star
		}
		if wanted {
			err = l.add(ctx, path, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	l.Parts = slices.DeleteFunc(l.Parts, Part.isManifest)
	switch {
	case len(l.Parts) == 0:
		return nil, fmt.Errorf("there is no file with records in %s", strings.Join(paths, ", "))
	case l.Single:
		l.Identity = l.stamps[0]
	default:
		l.Identity = fmt.Sprintf("%s, file 1 of %d (%.8x)", l.Parts[0].Name, len(l.Parts), sha256.Sum256(fmt.Appendf(nil, "%q", l.stamps)))
	}
	return l.Set, nil
}

// Covers reports whether a path is one of the files, or in one of the folders.
func (s *Set) Covers(path string) bool {
	for _, path := range [...]string{path, filepath.Dir(path)} {
		info, err := os.Stat(path)
		if err == nil && slices.ContainsFunc(s.seen, func(seen fs.FileInfo) bool { return os.SameFile(seen, info) }) {
			return true
		}
	}
	return false
}

// KeepPipes copies what each pipe gives to a temporary file, and returns the size of the copies. For guard, see [List].
func (s *Set) KeepPipes(guard func(io.Reader) io.Reader) (total int64, _ error) {
	for i := range s.Parts {
		part := &s.Parts[i]
		if !part.IsPipe {
			continue
		}
		pipe, err := part.Open()
		if err == nil {
			err = s.keep(part, guard(pipe))
		}
		if err != nil {
			return total, err
		}
		total += part.Size
	}
	return total, nil
}

// keep has a part read from a copy of a pipe.
func (s *Set) keep(part *Part, pipe io.Reader) error {
	file, size, err := copyAside(pipe)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, file)
	part.Open = func() (io.ReadCloser, error) { return borrowed{io.NewSectionReader(file, 0, size)}, nil }
	part.Size, part.OnDisk, part.IsPipe = size, true, false
	return nil
}

// Close closes the archives, pipes and temporary files.
func (s *Set) Close() {
	for _, c := range s.closers {
		_ = c.Close() // they were only read
	}
}

type lister struct {
	*Set
	guard func(io.Reader) io.Reader
}

// add adds a file or a folder, which was found in the folders above.
func (l *lister) add(ctx context.Context, path string, above []fs.FileInfo) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if s3.IsURL(path) {
		return l.addS3(ctx, path)
	}
	info, err := os.Stat(path)
	if path == Stdin && above == nil {
		info, err = os.Stdin.Stat()
	}
	if err != nil {
		return err
	}
	l.seen = append(l.seen, info)
	part := Part{Name: shown(path), Partitions: partitionsOf(filepath.ToSlash(path))}
	switch {
	case path == Stdin && above == nil:
		l.stamps = append(l.stamps, stamp(os.Stdin.Name(), info))
		return l.addPipe(ctx, Part{Name: "standard input"}, os.Stdin)
	case info.IsDir():
		return l.addFolder(ctx, path, info, above)
	case !info.Mode().IsRegular() && above != nil:
		return fmt.Errorf("%s is neither a file nor a folder: move it away, or name the files", part.Name)
	}
	l.stamps = append(l.stamps, stamp(path, info))
	if info.Mode().IsRegular() {
		part.Size, part.Open = info.Size(), func() (io.ReadCloser, error) { return os.Open(path) }
		return l.addFile(ctx, part)
	}
	pipe, err := os.Open(path)
	if err != nil {
		return err
	}
	l.closers = append(l.closers, pipe)
	return l.addPipe(ctx, part, pipe)
}

// stamp names what is in a file: another one under the same path has another stamp.
func stamp(path string, info fs.FileInfo) string {
	if !info.Mode().IsRegular() {
		return path
	}
	return fmt.Sprintf("%s (%d bytes, changed %s)", path, info.Size(), info.ModTime().UTC().Format(time.RFC3339Nano))
}

func (l *lister) addFolder(ctx context.Context, path string, info fs.FileInfo, above []fs.FileInfo) error {
	if slices.ContainsFunc(above, func(folder fs.FileInfo) bool { return os.SameFile(folder, info) }) {
		return fmt.Errorf("%s is a link to a folder that contains the link: remove the link, or name the files", shown(path))
	}
	l.Single = false
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		// Not filepath.Join, which would take .. out of a path with links.
		inside := strings.TrimSuffix(path, string(filepath.Separator)) + string(filepath.Separator) + entry.Name()
		wanted, err := l.wants(entry.Name(), shown(inside))
		if wanted {
			err = l.add(ctx, inside, append(above, info))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// wants reports whether to read what has this name in a folder or an archive.
func (l *lister) wants(name, shown string) (bool, error) {
	switch kind := tableKind(name); {
	case kind != "":
		return false, fmt.Errorf("%s belongs to a table of %s, whose folder also holds rows that were deleted: export the table to a new folder", shown, kind)
	case isMarker(name):
		return false, nil
	case isHidden(name):
		if isUnfinished(name) {
			l.Unfinished = shown
		}
		if !slices.Contains(l.LeftOut[max(len(l.LeftOut)-1, 0):], shown) { // each file of an archive names its folders
			l.LeftOut = append(l.LeftOut, shown)
		}
		return false, nil
	}
	return true, nil
}

// addFile adds a file that can be read at any place, or what is in it if it is an archive.
func (l *lister) addFile(ctx context.Context, part Part) error {
	part.OnDisk = true
	file, err := part.OpenAt()
	if err != nil {
		return err
	}
	var head, tail [len(columnar.Magic)]byte
	_, _ = file.ReadAt(head[:], 0) // a short file is text, and who reads it meets any other error
	if string(head[:]) == columnar.EncryptedMagic {
		_, _ = file.ReadAt(tail[:], part.Size-int64(len(tail)))
	}
	if isZip(head[:]) || strings.HasSuffix(part.Name, ".zip") && endsSplitZip(file, part.Size) {
		l.closers = append(l.closers, file)
		if err := l.addZip(ctx, part, file); err != nil {
			return fmt.Errorf("%s: %w", part.Name, err)
		}
		return nil
	}
	// A header such as PARENT_ID begins like an encrypted file.
	part.IsParquet = string(head[:]) == columnar.Magic || string(head[:]) == columnar.EncryptedMagic && tail == head
	l.Parts = append(l.Parts, part)
	return file.Close() // a folder may have more files than a process may keep open
}

// addPipe adds what can be read only once. Parquet and zip are read from their ends, so they are copied first.
func (l *lister) addPipe(ctx context.Context, part Part, pipe io.Reader) error {
	from := bufio.NewReader(l.guard(pipe))
	head, err := from.Peek(len(columnar.Magic))
	if err != nil && err != io.EOF {
		return fmt.Errorf("%s: %w", part.Name, err)
	}
	if !isZip(head) && string(head) != columnar.Magic {
		part.IsPipe, part.Open = true, func() (io.ReadCloser, error) { return io.NopCloser(from), nil }
		l.Parts = append(l.Parts, part)
		return nil
	}
	if err := l.keep(&part, from); err != nil {
		return fmt.Errorf("%s: %w", part.Name, err)
	}
	return l.addFile(ctx, part)
}
