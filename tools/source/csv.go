package source

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"headcount/internal/record"
)

// recordBytesMax bounds a record, with all its columns.
const recordBytesMax = record.BytesMax

var errRecordTooLong = fmt.Errorf("a record has more than %d bytes: close its open quote, or write fewer columns", recordBytesMax)

// bounded reads so many bytes, and then fails.
type bounded struct {
	from io.Reader
	left int
}

func (b *bounded) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, errRecordTooLong
	}
	n, err := b.from.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// row is one row of a table. Its fields are valid until the next.
type row struct {
	fields  []string
	line    int
	plain   bool   // no quote can have been left open in it
	problem string // why it cannot be read; "": it can
}

func (r row) empty() bool { return r.problem == "" && filled(r.fields) == 0 }

// filled counts the fields that hold something.
func filled(fields []string) (n int) {
	for _, field := range fields {
		if trim(field) != "" {
			n++
		}
	}
	return n
}

// rows gives the rows of a table in order, and io.EOF at the end.
type rows interface{ next() (row, error) }

// csvRows reads fields between delimiters, quoted where needed (RFC 4180), or with backslash escapes.
type csvRows struct {
	from   io.Reader
	buffer []byte
	unread []byte // in buffer
	err    error  // of from
	line   int    // at which unread begins
	stream bool   // from may be silent for long after a row

	delimiter []byte
	verbatim  bool    // a quote may be part of a name, and so may a backslash where nothing tells otherwise
	sampling  bool    // only the shape of rows matters, not their values
	header    *header // nil: not found yet
	detecting bool    // the style of escapes is not given
	styles    []style // that the file may have
	cuts      [styleCount]cut
}

func (f *File) newCSVRows(text io.Reader, delimiter rune) *csvRows {
	return &csvRows{
		from: text, line: 1, delimiter: []byte(string(delimiter)), verbatim: f.Verbatim, stream: f.Stream,
		detecting: f.Escapes == AnyEscapes, styles: f.Escapes.styles(),
	}
}

func (c *csvRows) next() (row, error) {
	for {
		cut, err := c.cut()
		if errors.Is(err, errRecordTooLong) {
			err = fmt.Errorf("line %d: %w", c.line, err)
		}
		if err != nil {
			return row{}, err
		}
		r, text := row{fields: cut.fields, line: c.line}, c.unread[:cut.length]
		c.unread, c.line = c.unread[cut.length:], c.line+bytes.Count(text, []byte("\n"))
		if len(text) > len("\r\n") || len(bytes.Trim(text, "\r\n")) > 0 { // an empty line is no record
			if r.plain = cut.plain; !r.plain {
				r.problem, err = c.judge(cut, r.line)
			}
			return r, err
		}
	}
}

// cut cuts the next row.
func (c *csvRows) cut() (*cut, error) {
	first := c.styles[0]
	err := c.parse(first)
	text := c.unread
	if err == nil {
		text = text[:c.cuts[first].length]
	} else if !errors.Is(err, errRecordTooLong) {
		return nil, err
	}
	if c.detecting && c.header != nil && bytes.IndexByte(text, '\\') >= 0 {
		return c.settle()
	}
	return &c.cuts[first], err
}

// parse cuts the next row into c.cuts[s], and reads as much as that takes.
func (c *csvRows) parse(s style) error {
	for {
		data := c.unread[:min(len(c.unread), recordBytesMax+1)]
		switch {
		case len(data) > 0 && c.cuts[s].parse(data, c.delimiter, s, c.err == io.EOF && len(data) == len(c.unread)):
			return nil
		case len(data) > recordBytesMax:
			return errRecordTooLong
		case c.err != nil:
			return c.err
		}
		c.fill()
	}
}

// fill reads up to another line end at least. Each call has the row parsed anew, so it doubles what there is of a row
// with many lines, unless that could wait for a stream.
func (c *csvRows) fill() {
	enough, hasLine := 2*len(c.unread), false
	if c.stream {
		enough = 0
	}
	for c.err == nil && len(c.unread) <= recordBytesMax {
		if len(c.unread) == cap(c.unread) {
			if size := max(2*len(c.unread), headBytes); size > len(c.buffer) {
				c.buffer = make([]byte, size)
			}
			c.unread = c.buffer[:copy(c.buffer, c.unread)]
		}
		room := c.unread[len(c.unread):cap(c.unread)]
		var n int
		n, c.err = c.from.Read(room)
		c.unread = c.unread[:len(c.unread)+n]
		hasLine = hasLine || bytes.IndexByte(room[:n], '\n') >= 0
		if hasLine && len(c.unread) >= enough {
			return
		}
	}
}

// judge returns why a row cannot be read. A misplaced quote in a column that is not read is no reason, as long as the
// row has all its fields.
func (c *csvRows) judge(row *cut, line int) (problem string, err error) {
	isComplete := c.header != nil && len(withoutSurplus(row.fields, len(c.header.names))) == len(c.header.names)
	for i, flaws := range row.flaws {
		unclosed := row.unclosed && i == len(row.flaws)-1
		switch broken := unclosed || flaws&afterQuote != 0; {
		case broken && strings.Contains(strings.TrimRight(row.fields[i], "\r\n"), "\n"):
			return "", openQuote(line)
		case unclosed:
			problem = "a quote is not closed: is the file complete?"
		case c.header == nil:
			if broken {
				problem = "a quote is misplaced"
			}
		case isComplete && !c.header.reads(i):
		case broken:
			problem = fmt.Sprintf("field %d continues after its closing quote: double the quotes within it", i+1)
		case flaws&bareQuote != 0 && c.header.reads(i) && !c.verbatim:
			problem = fmt.Sprintf("field %d has a quote and does not begin with one: enclose it in quotes and double those within, or say --verbatim", i+1)
		}
	}
	return problem, nil
}

// openQuote ends an import, since an open quote may hide any number of records.
func openQuote(line int) error {
	return fmt.Errorf("line %d: a quote opens in this line or soon after, and is closed in another line or never: correct the file, since the quoted text may contain records", line)
}

// swallows reports whether a field seems to contain other records, because of an open quote: it
// has several lines, and one of the roles, or the number of fields is wrong.
func swallows(fields []string, at layout, columns int) bool {
	for i, field := range fields {
		if strings.ContainsAny(strings.TrimSpace(field), "\r\n") && (len(fields) != columns || slices.Contains(at[:], i)) {
			return true
		}
	}
	return false
}
