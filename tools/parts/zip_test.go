package parts_test

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"headcount/tools/parts"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// entry is a file of an archive, whose header a test may falsify.
type entry struct {
	zip.FileHeader
	packed []byte
}

func deflated(t *testing.T, name string, content []byte) entry {
	var packed bytes.Buffer
	to, err := flate.NewWriter(&packed, flate.DefaultCompression)
	must(t, err)
	_, err = to.Write(content)
	must(t, err)
	must(t, to.Close())
	return entry{zip.FileHeader{
		Name: name, Method: zip.Deflate, CRC32: crc32.ChecksumIEEE(content), CompressedSize64: uint64(packed.Len()), UncompressedSize64: uint64(len(content)),
	}, packed.Bytes()}
}

func (e entry) with(change func(*entry)) entry { change(&e); return e }

// zipped returns an archive after a marker.
func zipped(t *testing.T, marker string, entries ...entry) []byte {
	archive := bytes.NewBufferString(marker)
	to := zip.NewWriter(archive)
	to.SetOffset(int64(len(marker)))
	for _, e := range entries {
		file, err := to.CreateRaw(&e.FileHeader)
		must(t, err)
		_, err = file.Write(e.packed)
		must(t, err)
	}
	must(t, to.Close())
	return archive.Bytes()
}

func listArchive(t *testing.T, archive []byte) (*parts.Set, error) {
	path := filepath.Join(t.TempDir(), "a.zip")
	must(t, os.WriteFile(path, archive, 0o600))
	return listPath(t, path)
}

func listPath(t *testing.T, path string) (*parts.Set, error) {
	set, err := parts.List(t.Context(), []string{path}, func(r io.Reader) io.Reader { return r })
	if err == nil {
		t.Cleanup(set.Close)
	}
	return set, err
}

func TestAnArchiveIsCheckedBeforeAnyOfItIsRead(t *testing.T) {
	rows := bytes.Repeat([]byte("u1,s\n"), 4<<20) // 20 MiB
	var gzipped bytes.Buffer
	to := gzip.NewWriter(&gzipped)
	_, err := to.Write(rows)
	must(t, err)
	must(t, to.Close())
	sound, bomb, half := deflated(t, "a.csv", []byte("id\nu1\n")), deflated(t, "b.csv", rows), deflated(t, "b.csv", rows[:len(rows)/2])
	padding := deflated(t, ".padding", nil).with(func(e *entry) { e.packed = make([]byte, len(rows)/200) })
	book := deflated(t, "xl/workbook.xml", nil)
	inner := deflated(t, "b.xlsx", zipped(t, "", book, half))
	types := func(all ...string) entry { return deflated(t, "[Content_Types].xml", fmt.Appendf(nil, "%q", all)) }

	const tooLarge, falseHeader = "more than 200 times its size", "b.csv: it does not have the size or the checksum"
	for what, c := range map[string]struct {
		entries []entry
		want    string
	}{
		"a small archive":       {[]entry{half}, ""},
		"within the ratio":      {[]entry{bomb, padding}, ""},
		"an honest bomb":        {[]entry{sound, bomb}, tooLarge},
		"in two files":          {[]entry{half, half}, tooLarge},
		"gzip within":           {[]entry{sound, deflated(t, "b.csv.gz", gzipped.Bytes())}, tooLarge},
		"refused by its claim":  {[]entry{sound.with(func(e *entry) { e.UncompressedSize64 = 1 << 63 })}, tooLarge},
		"shared bytes":          {[]entry{half.with(func(e *entry) { e.CompressedSize64 *= 2 })}, tooLarge},
		"a size that lies":      {[]entry{sound, bomb.with(func(e *entry) { e.UncompressedSize64 = 1 << 20 })}, falseHeader},
		"a size of nothing":     {[]entry{sound, bomb.with(func(e *entry) { e.UncompressedSize64 = 0 })}, falseHeader},
		"a wrong checksum":      {[]entry{sound, half.with(func(e *entry) { e.CRC32++ })}, falseHeader},
		"a workbook's bomb":     {[]entry{book, bomb}, tooLarge},
		"a damaged workbook":    {[]entry{book, half.with(func(e *entry) { e.CRC32++ })}, falseHeader},
		"an embedded object":    {[]entry{book, inner}, ""},
		"one workbook within":   {[]entry{inner}, ""},
		"two workbooks within":  {[]entry{inner, inner}, tooLarge},
		"xlsb":                  {[]entry{deflated(t, "[Content_Types].xml", nil), deflated(t, "xl/workbook.bin", nil)}, "save the sheet as .xlsx"},
		"a main file elsewhere": {[]entry{types("application/vnd.openxmlformats-officedocument.spreadsheetml.sheet.main+xml")}, ""},
		"xlsb by its type":      {[]entry{types("application/vnd.ms-excel.sheet.binary.macroEnabled.main")}, "save the sheet as .xlsx"},
		"docx with a chart":     {[]entry{types("wordprocessingml.document.main+xml", "spreadsheetml.sheet")}, "save the sheet as .xlsx"},
		"ods":                   {[]entry{deflated(t, "mimetype", nil)}, "save the sheet as .xlsx"},
		"encrypted":             {[]entry{sound.with(func(e *entry) { e.Flags = 1 })}, "a.csv: it is encrypted"},
		"deflate64":             {[]entry{sound.with(func(e *entry) { e.Method = 9 })}, "only deflate is read"},
	} {
		if _, err := listArchive(t, zipped(t, "", c.entries...)); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", what, err, c.want)
		}
	}
}

func TestAWorkbookIsOnePart(t *testing.T) {
	book := zipped(t, "", deflated(t, "[Content_Types].xml", nil), deflated(t, "_rels/.rels", nil), deflated(t, "xl/workbook.xml", nil))
	folder, archive := t.TempDir(), filepath.Join(t.TempDir(), "a.zip")
	must(t, os.WriteFile(folder+"/a.xlsx", book, 0o600))
	must(t, os.WriteFile(archive, zipped(t, "", deflated(t, "a.xlsx", book)), 0o600))
	pipe, to, err := os.Pipe()
	must(t, err)
	defer pipe.Close()
	_, err = to.Write(book)
	must(t, err)
	must(t, to.Close())
	for path, single := range map[string]bool{folder + "/a.xlsx": true, fmt.Sprint("/dev/fd/", pipe.Fd()): true, folder: false, archive: false} {
		set, err := listPath(t, path)
		must(t, err)
		file, err := set.Parts[0].OpenAt()
		must(t, err)
		got, err := io.ReadAll(io.NewSectionReader(file, 0, set.Parts[0].Size))
		must(t, err)
		must(t, file.Close())
		if len(set.Parts) != 1 || !set.Parts[0].IsWorkbook || set.Single != single || len(set.LeftOut) > 0 || !bytes.Equal(got, book) {
			t.Errorf("%s: %+v", path, set)
		}
	}
}

func TestNamesInAnArchiveAreDecoded(t *testing.T) {
	path := func(segment string) string { return "segment=" + segment + `\a.csv` }
	field := func(of, name string) []byte {
		head := []byte{0xfe, 0xca, 0, 0, 0x75, 0x70, byte(5 + len(path(name))), 0, 1} // after an empty field of another kind
		return append(binary.LittleEndian.AppendUint32(head, crc32.ChecksumIEEE([]byte(path(of)))), path(name)...)
	}
	for _, c := range []struct {
		written string
		extra   []byte
		want    string
	}{
		{"M\x81nchen", nil, "München"},
		{"München", nil, "München"},
		{"\x8c\xa8\xe0", field("\x8c\xa8\xe0", "Мир"), "Мир"},
		{"renamed", field("old", "old"), "renamed"},
		{"cut", field("cut", "other")[:10], "cut"},
	} {
		set, err := listArchive(t, zipped(t, "", deflated(t, path(c.written), nil).with(func(e *entry) { e.Extra = c.extra })))
		must(t, err)
		if got := set.Parts[0].Partitions; len(got) != 1 || got[0].Value != c.want {
			t.Errorf("%q: %v, want %s", c.written, got, c.want)
		}
	}
}

func TestASplitArchiveIsReadIfItHasOnePart(t *testing.T) {
	whole := zipped(t, "PK\x07\x08", deflated(t, "a.csv", []byte("id\nu1\n")))
	if set, err := listArchive(t, whole); err != nil || !strings.HasSuffix(set.Parts[0].Name, "a.zip: a.csv") {
		t.Errorf("one part: %+v, %v", set, err)
	}
	whole[len(whole)-18] = 1 // the number of the last part
	for what, part := range map[string][]byte{"the first": whole[:40], "the last": whole[40:]} {
		if _, err := listArchive(t, part); err == nil || !strings.Contains(err.Error(), "part of a split zip archive") {
			t.Errorf("%s of two parts: %v", what, err)
		}
	}
}

func TestDeepFoldersTakeLinearWork(t *testing.T) {
	archive := zipped(t, "", deflated(t, strings.Repeat("a/", 20_000)+"f.csv", []byte("id\nu1\n")))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := listArchive(t, archive)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > 40<<20 {
		t.Errorf("%v, and %d bytes were allocated for an archive of %d", err, allocated, len(archive))
	}
}
