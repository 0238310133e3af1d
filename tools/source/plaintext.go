package source

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// otherKinds are the first bytes of files that hold no text, and what to do with them.
var otherKinds = []struct{ begin, what string }{
	{"PK\x03\x04", "a workbook or a zip archive: import that file itself, without gzip around it"},
	{"\xd0\xcf\x11\xe0", "an old Excel workbook, or one with a password: save it as .xlsx without one, or save the sheet as CSV (UTF-8)"},
	{"\x28\xb5\x2f\xfd", "compressed by zstd: pipe it in with zstd -dc FILE | headcount import … -"},
	{"\xfd7zXZ", "compressed by xz: pipe it in with xz -dc FILE | headcount import … -"},
	{"BZh", "compressed by bzip2: pipe it in with bzip2 -dc FILE | headcount import … -"},
	{"PAR1", "Parquet: import that file itself, without gzip around it"},
	{"PGDMP", "a dump of pg_dump's own format: write the table with COPY, or restore it and use --from postgres"},
}

// plainText returns a file's text in UTF-8, without a byte order mark, and with line ends that end in
// a newline. Gzip is unpacked. [File.headOf] returns at once afterwards. halved says that
// U+FFFD may stand for half a character.
func (f *File) plainText(from io.Reader) (text *bufio.Reader, halved bool, err error) {
	packed := bufio.NewReaderSize(from, 4*headBytes)                         // each read costs a goroutine: see [untilDone]
	if begin, _ := packed.Peek(len(gzipMagic)); string(begin) == gzipMagic { // a short file is no error
		unpacked, err := f.gunzip(packed)
		if err != nil {
			return nil, false, err
		}
		packed = bufio.NewReader(unpacked)
	}
	begin, _ := packed.Peek(min(packed.Buffered(), 8))
	if !f.Stream {
		begin, _ = packed.Peek(8)
	}
	for _, kind := range otherKinds {
		if bytes.HasPrefix(begin, []byte(kind.begin)) {
			return nil, false, fmt.Errorf("it is not text but %s", kind.what)
		}
	}
	halved = bytes.HasPrefix(begin, []byte("\xff\xfe")) || bytes.HasPrefix(begin, []byte("\xfe\xff"))
	text = bufio.NewReaderSize(transform.NewReader(packed, unicode.BOMOverride(transform.Nop)), headBytesMax)
	head, err := f.headOf(text)
	if err != nil && err != io.EOF {
		return nil, false, err
	}
	if before, _, ok := bytes.Cut(head, []byte{0}); ok {
		return nil, false, fmt.Errorf("line %d has a zero byte: the file is not text, or is UTF-16 without a byte order mark: save it as UTF-8", 1+bytes.Count(before, []byte("\n")))
	}
	if bytes.IndexByte(head, '\r') >= 0 && bytes.IndexByte(head, '\n') < 0 {
		lines := text
		text = bufio.NewReaderSize(reader(func(p []byte) (int, error) {
			n, err := lines.Read(p)
			for i, c := range p[:n] {
				if c == '\r' {
					p[i] = '\n'
				}
			}
			return n, err
		}), headBytesMax)
	}
	return text, halved, nil
}
