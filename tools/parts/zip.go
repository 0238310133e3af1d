package parts

import (
	"archive/zip"
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"headcount/tools/columnar"
)

// An archive may inflate to inflationMax times its size, or to inflatedFree. Exports inflate 3 to 30 times, and a bomb
// 1,000 times or more.
const (
	inflationMax = 200
	inflatedFree = 16 << 20
)

var errBomb = fmt.Errorf("it inflates to more than %d times its size, like a zip bomb, so nothing was posted: if you trust it, unpack it and import the folder, or save a workbook as CSV", inflationMax)

const (
	fileMagic  = "PK\x03\x04"
	endMagic   = "PK\x05\x06"
	splitMagic = "PK\x07\x08" // of an archive that was to be split, even if one part was enough

	joinAdvice = "unpack it with all its parts, and import the folder"
)

func isZip(head []byte) bool {
	return string(head) == fileMagic || string(head) == endMagic || string(head) == splitMagic
}

// endsSplitZip reports whether a file is the last of several parts of an archive without a comment. It may begin with
// any bytes.
func endsSplitZip(from io.ReaderAt, size int64) bool {
	var end [22]byte
	_, _ = from.ReadAt(end[:], size-int64(len(end))) // a short file is none
	number := binary.LittleEndian.Uint16(end[4:])
	return string(end[:4]) == endMagic && number != 0 && number != 0xffff // which stands for a number in the record of Zip64
}

// addZip adds the files of an archive in the order of their names. It inflates them once to check them, because their
// headers may lie and their checksums come last. A workbook is checked alike, and is one part.
func (l *lister) addZip(ctx context.Context, archive Part, from io.ReaderAt) error {
	if endsSplitZip(from, archive.Size) {
		return errors.New("it is the last part of a split zip archive: " + joinAdvice)
	}
	directory, err := zip.NewReader(from, archive.Size)
	if err != nil {
		return fmt.Errorf("%w: is the archive complete? If it is a part of a split zip archive, %s", err, joinAdvice)
	}
	room := max(inflationMax*archive.Size, inflatedFree)
	if archive.IsWorkbook = isWorkbook(directory); archive.IsWorkbook {
		l.Parts = append(l.Parts, archive)
		return checkWorkbook(ctx, directory, archive.Size, &room)
	}
	l.Single = false
	files, err := l.wantedIn(archive.Name, directory.File)
	if err != nil {
		return err
	}
	if !claimsFit(files, uint64(archive.Size), uint64(room)) {
		return errBomb
	}
	for _, f := range files {
		part := Part{Name: archive.Name + ": " + shown(f.Name), Size: int64(f.UncompressedSize64), Open: f.Open}
		part.Partitions = slices.Concat(archive.Partitions, partitionsOf(f.Name))
		head, err := inflate(ctx, f, &room)
		if part.IsParquet, part.IsWorkbook = string(head) == columnar.Magic, isZip(head); err == nil && part.IsWorkbook {
			err = checkInner(ctx, part, &room)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", shown(f.Name), err)
		}
		l.Parts = append(l.Parts, part)
	}
	return nil
}

const contentTypes = "[Content_Types].xml"

var (
	workbookFile = regexp.MustCompile(`(?i)^xl[/\\]workbook\d*\.xml$`)
	workbookType = regexp.MustCompile(`(spreadsheetml|ms-excel)\.[\w.]+\.main\+xml`) // that of .xlsb lacks the end
)

// isWorkbook goes by the usual name of the main file, or else by its type, since it may have any name.
func isWorkbook(directory *zip.Reader) bool {
	if slices.ContainsFunc(directory.File, func(f *zip.File) bool { return workbookFile.MatchString(f.Name) }) {
		return true
	}
	i := slices.IndexFunc(directory.File, func(f *zip.File) bool { return strings.EqualFold(f.Name, contentTypes) })
	if i < 0 {
		return false
	}
	file, err := directory.File[i].Open()
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()                                            // it was only read
	types, _ := io.ReadAll(io.LimitReader(file, 1<<20))                            // the archive is checked later
	return workbookType.MatchString(strings.ReplaceAll(string(types), "\x00", "")) // it may be UTF-16
}

func checkWorkbook(ctx context.Context, directory *zip.Reader, size int64, room *int64) error {
	if !claimsFit(directory.File, uint64(size), uint64(*room)) {
		return errBomb
	}
	for _, f := range directory.File {
		if _, err := inflate(ctx, f, room); err != nil {
			return fmt.Errorf("%s: %w", shown(f.Name), err)
		}
	}
	return nil
}

// checkInner accepts an archive within an archive if it is a workbook that fits into the room of the outer one.
func checkInner(ctx context.Context, inner Part, room *int64) error {
	file, err := inner.OpenAt()
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	directory, err := zip.NewReader(file, inner.Size)
	if err != nil || !isWorkbook(directory) {
		return errors.New("it is an archive or a workbook within an archive, and not a complete .xlsx: unpack the outer archive")
	}
	return checkWorkbook(ctx, directory, inner.Size, room)
}

// nameOf returns the name of a file in UTF-8. Without a flag it should be in code page 437, but many tools write UTF-8,
// and some write their own code page and add a field with the Unicode path.
func nameOf(f *zip.File) string {
	const utf8Flag, unicodePath = 1 << 11, 0x7075
	current := binary.LittleEndian.AppendUint32([]byte{1}, crc32.ChecksumIEEE([]byte(f.Name))) // a version, and whose path it is
	for extra := f.Extra; len(extra) >= 4; {
		end := min(4+int(binary.LittleEndian.Uint16(extra[2:])), len(extra))
		name, ok := strings.CutPrefix(string(extra[4:end]), string(current))
		if ok && name != "" && binary.LittleEndian.Uint16(extra) == unicodePath {
			return name
		}
		extra = extra[end:]
	}
	if f.Flags&utf8Flag != 0 || utf8.ValidString(f.Name) {
		return f.Name
	}
	name, _ := charmap.CodePage437.NewDecoder().String(f.Name) // every byte is a character
	return name
}

// splitPath also splits at backslashes, which PowerShell writes.
func splitPath(name string) []string { return strings.Split(strings.ReplaceAll(name, `\`, "/"), "/") }

// comparePaths orders paths by their names, as [splitPath] gives them. It looks no further than their first difference.
func comparePaths(a, b string) int {
	rank := func(c byte) int {
		if c == '/' || c == '\\' {
			return -1
		}
		return int(c)
	}
	for i := range min(len(a), len(b)) {
		if order := cmp.Compare(rank(a[i]), rank(b[i])); order != 0 {
			return order
		}
	}
	return cmp.Compare(len(a), len(b))
}

func (l *lister) wantedIn(archive string, all []*zip.File) (files []*zip.File, err error) {
	// By the names as they are written: state files count records in this order.
	slices.SortStableFunc(all, func(a, b *zip.File) int { return comparePaths(a.Name, b.Name) })
	for _, f := range all {
		f.Name = strings.Join(splitPath(nameOf(f)), "/")
		if f.Name == contentTypes || f.Name == "mimetype" {
			return nil, errors.New("it is a workbook other than .xlsx, or another document: save the sheet as .xlsx or as CSV (UTF-8)")
		}
		wanted, names := !strings.HasSuffix(f.Name, "/"), strings.Split(f.Name, "/")
		for i := 0; wanted && i < len(names); i++ {
			if names[i] != "." && names[i] != ".." && !isOrdinary(names[i]) { // a path for each folder would take quadratic time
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
// fails at the first byte beyond the size that a header claims. It returns the first bytes.
func inflate(ctx context.Context, f *zip.File, room *int64) (head []byte, err error) {
	if f.Flags&1 != 0 {
		return nil, errors.New("it is encrypted: unpack the archive, and import the folder")
	}
	file, err := f.Open()
	if errors.Is(err, zip.ErrAlgorithm) {
		return nil, fmt.Errorf("it is compressed by method %d, and only deflate is read: unpack the archive, and import the folder", f.Method)
	} else if err != nil {
		return nil, damaged(err)
	}
	defer func() { _ = file.Close() }() // it was only read
	buffered := bufio.NewReader(file)
	head, err = buffered.Peek(len(columnar.Magic))
	if err != nil && err != io.EOF {
		return nil, damaged(err)
	}
	head = slices.Clone(head)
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
		return nil, errBomb
	case err == nil || err == io.EOF:
		return head, ctx.Err()
	}
	return nil, damaged(err)
}

func damaged(err error) error {
	return fmt.Errorf("it does not have the size or the checksum that the archive claims (%w), so nothing was posted: copy or pack it again", err)
}
