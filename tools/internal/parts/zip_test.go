package parts_test

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"headcount/tools/internal/parts"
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

// list returns why an archive is refused.
func list(t *testing.T, entries ...entry) error {
	var archive bytes.Buffer
	to := zip.NewWriter(&archive)
	for _, e := range entries {
		file, err := to.CreateRaw(&e.FileHeader)
		must(t, err)
		_, err = file.Write(e.packed)
		must(t, err)
	}
	must(t, to.Close())
	path := filepath.Join(t.TempDir(), "a.zip")
	must(t, os.WriteFile(path, archive.Bytes(), 0o600))
	set, err := parts.List(t.Context(), []string{path}, func(r io.Reader) io.Reader { return r })
	if err == nil {
		set.Close()
	}
	return err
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

	const tooLarge, falseHeader = "more than 200 times its size", "b.csv: it does not have the size or the checksum"
	for what, c := range map[string]struct {
		entries []entry
		want    string
	}{
		"a small archive":      {[]entry{half}, ""},
		"within the ratio":     {[]entry{bomb, padding}, ""},
		"an honest bomb":       {[]entry{sound, bomb}, tooLarge},
		"in two files":         {[]entry{half, half}, tooLarge},
		"gzip within":          {[]entry{sound, deflated(t, "b.csv.gz", gzipped.Bytes())}, tooLarge},
		"refused by its claim": {[]entry{sound.with(func(e *entry) { e.UncompressedSize64 = 1 << 63 })}, tooLarge},
		"shared bytes":         {[]entry{half.with(func(e *entry) { e.CompressedSize64 *= 2 })}, tooLarge},
		"a size that lies":     {[]entry{sound, bomb.with(func(e *entry) { e.UncompressedSize64 = 1 << 20 })}, falseHeader},
		"a size of nothing":    {[]entry{sound, bomb.with(func(e *entry) { e.UncompressedSize64 = 0 })}, falseHeader},
		"a wrong checksum":     {[]entry{sound, half.with(func(e *entry) { e.CRC32++ })}, falseHeader},
		"encrypted":            {[]entry{sound.with(func(e *entry) { e.Flags = 1 })}, "a.csv: it is encrypted"},
		"deflate64":            {[]entry{sound.with(func(e *entry) { e.Method = 9 })}, "only deflate is read"},
	} {
		if err := list(t, c.entries...); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", what, err, c.want)
		}
	}
}
