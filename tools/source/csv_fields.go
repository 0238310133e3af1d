package source

import (
	"bytes"
	"strings"
)

// A flaw is what is wrong with the way a field is written.
type flaw uint8

const (
	bareQuote   flaw = 1 << iota // a quote within a field that does not begin with one
	afterQuote                   // text behind the closing quote
	strayEscape                  // a backslash before a character that no writer escapes
)

// cut is one row of a CSV, cut into fields. Unlike encoding/csv, it knows backslashes, and goes on after a flaw, so
// that one in a column that is not read does no harm.
type cut struct {
	fields   []string
	flaws    []flaw // of each field
	length   int    // of the row in bytes, with its line end
	unclosed bool   // the file ends within quotes
	plain    bool   // it is one line without quotes or backslashes

	text []byte // the values of all fields
	ends []int  // of each field in text
}

// parse cuts the row at the front of data, and reports whether data has all of it. last says that the file ends with
// data.
func (c *cut) parse(data, delimiter []byte, s style, last bool) (whole bool) {
	c.fields, c.flaws, c.text, c.ends, c.unclosed = c.fields[:0], c.flaws[:0], c.text[:0], c.ends[:0], false
	if c.plain = c.parsePlain(data, delimiter); c.plain {
		return true
	}
	at := 0
	if bytes.HasPrefix(data, []byte(byteOrderMark+`"`)) { // where two files were joined
		at = len(byteOrderMark)
	}
	for {
		c.flaws = append(c.flaws, 0)
		at = c.field(data, at, delimiter, s)
		c.ends = append(c.ends, len(c.text))
		if at == len(data) || data[at] == '\n' {
			break
		}
		at += len(delimiter)
	}
	if at == len(data) && !last {
		return false
	}
	c.length = min(at+1, len(data))
	text, start := string(c.text), 0
	for _, end := range c.ends {
		c.fields, start = append(c.fields, text[start:end]), end
	}
	return true
}

// parsePlain cuts a row that only needs to be split, as most do.
func (c *cut) parsePlain(data, delimiter []byte) bool {
	end := bytes.IndexByte(data, '\n')
	line := bytes.TrimSuffix(data[:max(end, 0)], []byte("\r"))
	if end < 0 || bytes.IndexByte(line, '"') >= 0 || bytes.IndexByte(line, '\\') >= 0 || bytes.IndexByte(line, '\r') >= 0 {
		return false
	}
	for field := range strings.SplitSeq(string(line), string(delimiter)) {
		c.fields, c.flaws = append(c.fields, field), append(c.flaws, 0)
	}
	c.length = end + 1
	return true
}

// field reads the field that begins at data[at], and returns where it ends.
func (c *cut) field(data []byte, at int, delimiter []byte, s style) int {
	quote := at
	for quote < len(data) && data[quote] == ' ' && delimiter[0] != ' ' && delimiter[0] != '\t' {
		quote++
	}
	if quote == len(data) || data[quote] != '"' {
		return c.unquoted(data, at, delimiter, s)
	}
	at = c.quoted(data, quote+1, delimiter, s)
	closed := len(c.text)
	at = c.unquoted(data, at, delimiter, s)
	if len(bytes.TrimSpace(c.text[closed:])) > 0 {
		c.flag(afterQuote)
	} else {
		c.text = c.text[:closed]
	}
	return at
}

// quoted reads to the closing quote, and steps over it.
func (c *cut) quoted(data []byte, at int, delimiter []byte, s style) int {
	for ; at < len(data); at++ {
		switch b := data[at]; {
		case b == '\\' && s&inQuotes != 0:
			at = c.escape(data, at, delimiter)
		case b != '"':
			c.text = append(c.text, b)
		case at+1 < len(data) && data[at+1] == '"':
			c.text = append(c.text, b)
			at++
		default:
			return at + 1
		}
	}
	c.unclosed = true
	return at
}

// unquoted reads to the delimiter or the end of the line.
func (c *cut) unquoted(data []byte, at int, delimiter []byte, s style) int {
	for ; at < len(data); at++ {
		switch b := data[at]; {
		case b == '\n' || b == delimiter[0] && bytes.HasPrefix(data[at:], delimiter):
			return at
		case b == '\r' && (at+1 == len(data) || data[at+1] == '\n'):
		case b == '\\' && s&outsideQuotes != 0:
			at = c.escape(data, at, delimiter)
		case b == '"':
			c.flag(bareQuote)
			fallthrough
		default:
			c.text = append(c.text, b)
		}
	}
	return at
}

// controls are the characters that MySQL reads for a backslash and a letter.
var controls = map[byte]byte{'0': 0, 'b': '\b', 'n': '\n', 'r': '\r', 't': '\t', 'Z': 0x1a}

// escape reads the escape whose backslash is data[at], and returns the index of its last byte.
func (c *cut) escape(data []byte, at int, delimiter []byte) int {
	if at+1 == len(data) {
		c.flag(strayEscape)
		c.text = append(c.text, '\\')
		return at
	}
	b, rest := data[at+1], data[at+2:]
	switch control, isControl := controls[b]; {
	case isControl:
		b = control
	case b == 'N' && c.fieldIsEmpty() && (len(rest) == 0 || rest[0] == '\n' || rest[0] == '\r' || rest[0] == '"' || rest[0] == delimiter[0]):
		c.text = append(c.text, '\\') // NULL, see [noValue]
	case b != '\\' && b != '"' && b != '\n' && b != '\r' && b != delimiter[0]:
		c.flag(strayEscape)
	}
	c.text = append(c.text, b)
	return at + 1
}

func (c *cut) fieldIsEmpty() bool {
	return len(c.text) == 0 || len(c.ends) > 0 && c.ends[len(c.ends)-1] == len(c.text)
}

func (c *cut) flag(f flaw) { c.flaws[len(c.flaws)-1] |= f }
