package parts

import (
	"archive/zip"
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"headcount/tools/internal/columnar"
)

// An archive may inflate to inflationMax times its size, or to inflatedFree. Exports inflate 3 to 30 times, and a bomb
// 1,000 times or more.
const (
	inflationMax = 200
	inflatedFree = 16 << 20
)

var errBomb = fmt.Errorf("it inflates to more than %d times its size, like a zip bomb, so nothing was posted: if you trust it, unpack it and import the folder", inflationMax)

func isZip(head []byte) bool { return string(head) == "PK\x03\x04" || string(head) == "PK\x05\x06" }

// addZip adds the files of an archive in the order of their names. It inflates them once to check them, because their
// headers may lie and their checksums come last.
func (l *lister) addZip(ctx context.Context, archive Part, from io.ReaderAt) error {
	directory, err := zip.NewReader(from, archive.Size)
	if err != nil {
		return fmt.Errorf("%w: is the archive complete?", err)
	}
	l.Single = false
	files, err := l.wantedIn(archive.Name, directory.File)
	if err != nil {
		return err
	}
	room := max(inflationMax*archive.Size, inflatedFree)
	if !claimsFit(files, uint64(archive.Size), uint64(room)) {
		return errBomb
	}
	for _, f := range files {
		part := Part{Name: archive.Name + ": " + shown(f.Name), Size: int64(f.UncompressedSize64), Open: f.Open}
		part.Partitions = slices.Concat(archive.Partitions, partitionsOf(f.Name))
		if part.IsParquet, err = inflate(ctx, f, &room); err != nil {
			return fmt.Errorf("%s: %w", shown(f.Name), err)
		}
		l.Parts = append(l.Parts, part)
	}
	return nil
}

func (l *lister) wantedIn(archive string, all []*zip.File) (files []*zip.File, err error) {
	for _, f := range all {
		f.Name = strings.ReplaceAll(f.Name, `\`, "/") // as PowerShell writes it
	}
	slices.SortStableFunc(all, func(a, b *zip.File) int {
		return slices.Compare(strings.Split(a.Name, "/"), strings.Split(b.Name, "/"))
	})
	for _, f := range all {
		if f.Name == "[Content_Types].xml" || f.Name == "mimetype" {
			return nil, errors.New("it is a workbook or another document: save the sheet as CSV (UTF-8)")
		}
		wanted, names := !strings.HasSuffix(f.Name, "/"), strings.Split(f.Name, "/")
		for i := 0; wanted && i < len(names); i++ {
			if names[i] != "." && names[i] != ".." {
				wanted, err = l.wants(names[i], archive+": "+shown(strings.Join(names[:i+1], "/")))
			}
		}
		if err != nil {
			return nil, err
		}
		if wanted {
			files = append(files, f)
		}
	}
	return files, nil
}

// claimsFit reports whether the sizes in the headers are within bounds. Files that share their bytes exceed the first.
func claimsFit(files []*zip.File, packed, inflated uint64) bool {
	for _, f := range files {
		if f.CompressedSize64 > packed || f.UncompressedSize64 > inflated {
			return false
		}
		packed, inflated = packed-f.CompressedSize64, inflated-f.UncompressedSize64
	}
	return true
}

// inflate reads a file to its end, through gzip if an import would, and takes what comes out from room. Package zip
// fails at the first byte beyond the size that a header claims.
func inflate(ctx context.Context, f *zip.File, room *int64) (isParquet bool, err error) {
	if f.Flags&1 != 0 {
		return false, errors.New("it is encrypted: unpack the archive, and import the folder")
	}
	file, err := f.Open()
	if errors.Is(err, zip.ErrAlgorithm) {
		return false, fmt.Errorf("it is compressed by method %d, and only deflate is read: unpack the archive, and import the folder", f.Method)
	} else if err != nil {
		return false, damaged(err)
	}
	defer func() { _ = file.Close() }() // it was only read
	buffered := bufio.NewReader(file)
	head, err := buffered.Peek(len(columnar.Magic))
	if err != nil && err != io.EOF {
		return false, damaged(err)
	}
	if isZip(head) {
		return false, errors.New("it is an archive or a workbook within an archive: unpack the outer one")
	}
	isParquet = string(head) == columnar.Magic
	var from io.Reader = buffered
	if err = nil; strings.HasPrefix(string(head), "\x1f\x8b") {
		from, err = gzip.NewReader(buffered)
	}
	for err == nil && *room >= 0 && ctx.Err() == nil {
		var n int64
		n, err = io.CopyN(io.Discard, from, 1<<20)
		*room -= n
	}
	switch {
	case *room < 0:
		return false, errBomb
	case err == nil || err == io.EOF:
		return isParquet, ctx.Err()
	}
	return false, damaged(err)
}

func damaged(err error) error {
	return fmt.Errorf("it does not have the size or the checksum that the archive claims (%w), so nothing was posted: copy or pack it again", err)
}
