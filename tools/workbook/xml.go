package workbook

import (
	"bufio"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"

	"golang.org/x/text/encoding/unicode"
)

// These bound the memory, far above what spreadsheets write.
const (
	textMax  = 1 << 20   // bytes of a tag, or of the text of a row
	cellMax  = 128 << 10 // bytes; a cell has at most 32,767 characters
	keptMax  = 16 << 20  // bytes of the tags of all sheets, or of all styles, of which there are at most 65,490
	depthMax = 64
	nameMax  = 255 // of a file, whose folder is repeated in all that it refers to
)

var errTooLarge = errors.New("it has a row, a text or a list that is too large to read: save the columns that you need as CSV (UTF-8)")

// document is an XML file of the archive. After an error it has no more elements.
type document struct {
	name    string
	input   io.LimitedReader
	decoder *xml.Decoder
	open    []string // the elements that have begun and not ended
	ignored int      // how many of them, from the last, are not read
	hasRoot bool
	err     error // io.EOF once the file has ended, well-formed and with the right checksum
}

type element struct {
	place
	attrs []xml.Attr
	depth int
}

type place struct{ parent, name string }

func (e element) attr(name string) string {
	for _, a := range e.attrs {
		if a.Name.Local == name && a.Name.Space != "xmlns" {
			return a.Value
		}
	}
	return ""
}

func (e element) flag(name string) bool { return e.attr(name) == "1" || e.attr(name) == "true" }

// keyOf returns the name of a file as [book.files] has it.
func keyOf(name string) string { return strings.ToLower(strings.ReplaceAll(name, `\`, "/")) }

func (b *book) has(name string) bool { return len(name) <= nameMax && b.files[keyOf(name)] != nil }

func (b *book) open(name string) (*document, error) {
	if !b.has(name) {
		return nil, damaged(fmt.Errorf("%.80q is missing", name))
	}
	file, err := b.files[keyOf(name)].Open() // it holds only memory, so it need not be closed
	if err != nil {
		return nil, damaged(err)
	}
	text := bufio.NewReader(file)
	d := &document{name: name, input: io.LimitedReader{R: text}, open: []string{""}}
	head, _ := text.Peek(2) // the decoder meets its error again
	if order, ok := byteOrders[string(head)]; ok {
		d.input.R, b.HasUTF16 = unicode.UTF16(order, unicode.UseBOM).NewDecoder().Reader(text), true
	}
	d.decoder = xml.NewDecoder(&d.input)
	d.decoder.CharsetReader = func(label string, decoded io.Reader) (io.Reader, error) {
		if !strings.HasPrefix(strings.ToLower(label), "utf-16") {
			return nil, errors.New("a workbook must be in UTF-8 or UTF-16")
		}
		return decoded, nil
	}
	return d, nil
}

// byteOrders are the ways in which XML in UTF-16 begins.
var byteOrders = map[string]unicode.Endianness{
	"\xff\xfe": unicode.LittleEndian, "<\x00": unicode.LittleEndian, "\xfe\xff": unicode.BigEndian, "\x00<": unicode.BigEndian,
}

// token returns nil within the pronunciation of a text, and within a choice that needs an extension of the format. The
// fallback for such a choice counts as if it stood in its place.
func (d *document) token() xml.Token {
	d.input.N = textMax
	token, err := d.decoder.Token()
	switch {
	case d.input.N == 0 || len(d.open) > depthMax:
		d.err = errTooLarge
	case err == io.EOF && d.hasRoot:
		d.err = err
	case err != nil:
		d.err = damaged(fmt.Errorf("%q: %.200v", d.name, err))
	}
	switch t := token.(type) {
	case xml.StartElement:
		name := t.Name.Local
		if d.ignored > 0 || name == "rPh" || name == "Choice" {
			d.ignored++
		} else if name == "AlternateContent" || name == "Fallback" {
			name = d.open[len(d.open)-1]
		}
		d.open, d.hasRoot = append(d.open, name), true
	case xml.EndElement:
		d.open, d.ignored = d.open[:len(d.open)-1], max(d.ignored-1, 0)
	}
	if d.ignored > 0 {
		return nil
	}
	return token
}

// within yields the remaining elements inside outer, at any depth. The zero element is the whole document.
func (d *document) within(outer element) iter.Seq[element] {
	return func(yield func(element) bool) {
		for d.err == nil && len(d.open) >= outer.depth {
			start, ok := d.token().(xml.StartElement)
			if depth := len(d.open); ok && !yield(element{place{d.open[depth-2], start.Name.Local}, start.Attr, depth}) {
				return
			}
		}
	}
}

// appendText appends the characters of the element that has just begun.
func (d *document) appendText(to []byte, e element) []byte {
	for d.err == nil && len(d.open) >= e.depth {
		text, _ := d.token().(xml.CharData)
		if to = append(to, text...); len(to) > textMax {
			d.err = errTooLarge
		}
	}
	return to
}

// richText joins the runs of a string.
func (d *document) richText(outer element) string {
	var text []byte
	for e := range d.within(outer) {
		if e.name == "t" {
			text = d.appendText(text, e)
		}
	}
	return unescape(string(text))
}

type visitors map[place]func(element)

// scan reads a whole file, for visitors that keep something of each element.
func (b *book) scan(name string, visit visitors) error {
	d, err := b.open(name)
	if err != nil {
		return err
	}
	kept := 0
	for e := range d.within(element{}) {
		if visitor := visit[e.place]; visitor != nil {
			for _, a := range e.attrs {
				kept += len(a.Value)
			}
			if kept += 64; kept > keptMax {
				return errTooLarge
			}
			visitor(e)
		}
	}
	if d.err != io.EOF {
		return d.err
	}
	return nil
}

// escaped is how a workbook writes a character that XML cannot hold, in UTF-16. Half a character stays as it is written.
var escaped = regexp.MustCompile(`_x(?i:d[89ab][[:xdigit:]]{2})__x(?i:d[c-f][[:xdigit:]]{2})_|_x(?i:[0-9a-cef][[:xdigit:]]|d[0-7])[[:xdigit:]]{2}_`)

func unescape(text string) string {
	if !strings.Contains(text, "_x") {
		return text
	}
	return escaped.ReplaceAllStringFunc(text, func(match string) string {
		var units []uint16
		for ; match != ""; match = match[len("_x000D_"):] {
			unit, _ := strconv.ParseUint(match[2:6], 16, 16) // it is well-formed
			units = append(units, uint16(unit))
		}
		return string(utf16.Decode(units))
	})
}
