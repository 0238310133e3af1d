package source

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// openObjects reads the objects of a file whose beginning is head.
func openObjects(text io.Reader, head []byte, o *objects) (records, error) {
	if begin := bytes.TrimSpace(head); inOneDocument(begin) {
		return newDocument(text, begin[0] == '[', o)
	}
	return newLines(text, o), nil
}

// lines reads an object a line.
type lines struct {
	from   *bufio.Scanner
	number int
	*objects
}

func newLines(text io.Reader, o *objects) *lines {
	l := &lines{from: bufio.NewScanner(text), objects: o}
	l.from.Buffer(make([]byte, 0, headBytes), recordBytesMax)
	return l
}

func (l *lines) next(r *rawRecord) error {
	l.number++
	switch {
	case l.from.Scan():
		l.decode(r, bytes.TrimPrefix(l.from.Bytes(), []byte(byteOrderMark)), l.number) // files may have been joined
		return nil
	case errors.Is(l.from.Err(), bufio.ErrTooLong):
		return fmt.Errorf("line %d has more than %d bytes: does the file have one object on each line?", l.number, recordBytesMax)
	case l.from.Err() != nil:
		return l.from.Err()
	}
	return io.EOF
}

// inOneDocument reports whether objects are in an array, or have several lines each.
func inOneDocument(begin []byte) bool {
	var first json.RawMessage
	err := json.NewDecoder(bytes.NewReader(begin)).Decode(&first)
	if errors.Is(err, io.ErrUnexpectedEOF) && len(begin) > headBytes/2 { // the first object is longer than the head
		first, err = begin, nil
	}
	return len(begin) > 0 && begin[0] == '[' || err == nil && bytes.ContainsRune(first, '\n')
}

// document reads objects in an array, or one after the other.
type document struct {
	from    *json.Decoder
	bounded *bounded
	lines   *lineCounter
	array   bool
	*objects
}

func newDocument(text io.Reader, array bool, o *objects) (*document, error) {
	lines := &lineCounter{from: text, line: 1}
	bounded := &bounded{from: lines, left: recordBytesMax}
	d := &document{from: json.NewDecoder(bounded), bounded: bounded, lines: lines, array: array, objects: o}
	if array {
		if _, err := d.from.Token(); err != nil { // the bracket
			return nil, err
		}
	}
	return d, nil
}

func (d *document) next(r *rawRecord) error {
	d.bounded.left = recordBytesMax
	if !d.from.More() {
		return d.end()
	}
	var object json.RawMessage
	before := d.from.InputOffset()
	if err := d.from.Decode(&object); err != nil {
		return fmt.Errorf("line %d, or soon after: the JSON is malformed or incomplete: %w", d.lines.at(before), err)
	}
	d.decode(r, object, d.lines.at(d.from.InputOffset()-int64(len(object))))
	return nil
}

// end returns io.EOF if the document ends as it should.
func (d *document) end() error {
	_, err := d.from.Token()
	if err == nil && d.array {
		_, err = d.from.Token()
	} else if err == io.EOF && d.array {
		err = errors.New("the array is not closed: is the file complete?")
	}
	if err == io.EOF {
		return err
	}
	if err == nil {
		err = errors.New("something follows the end of the JSON")
	}
	return fmt.Errorf("line %d: %w", d.lines.at(d.from.InputOffset()), err)
}

// lineCounter remembers where lines end that were read ahead.
type lineCounter struct {
	from io.Reader
	read int64
	ends []int64
	line int // at the last position asked for
}

func (l *lineCounter) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	for i, c := range p[:n] {
		if c == '\n' {
			l.ends = append(l.ends, l.read+int64(i))
		}
	}
	l.read += int64(n)
	return n, err
}

// at returns the line of a position, which must not be before the last one asked for.
func (l *lineCounter) at(position int64) int {
	passed := 0
	for passed < len(l.ends) && l.ends[passed] < position {
		passed++
	}
	l.ends = l.ends[passed:]
	l.line += passed
	return l.line
}
