package decode

import (
	"bytes"
	"slices"
	"strconv"

	"headcount/api/internal/rejected"
	"headcount/internal/errcode"
	"headcount/internal/record"
)

// Fault says what is wrong with a JSON text, and where. The zero fault is none. It
// is a value, so that refusing a record costs no memory, except for a short copy of an unknown key.
type Fault struct {
	field  string // the key it is about; "" for the text as a whole
	reason string // what to change; "" for no fault
	at     int    // offset in bytes

	isUnknownKey bool // field is the client's own text
}

// Found reports whether there is a fault.
func (f Fault) Found() bool { return f.reason != "" }

// Cause returns what a record with this fault is rejected for.
func (f Fault) Cause() rejected.Cause {
	if f.isUnknownKey {
		return rejected.Malformed
	}
	switch f.field {
	case record.KeyID:
		return rejected.ID
	case record.KeySegment, record.KeySegments, fieldTitle:
		return rejected.Segment
	case record.KeyExpiry, record.KeyLifetime:
		return rejected.Expiry
	case fieldOrder:
		return rejected.Order
	}
	return rejected.Malformed
}

// Code returns the code with which a record is rejected for this fault.
func (f Fault) Code() errcode.Code {
	switch f.reason {
	case record.ReasonExpiryFar, record.ReasonMilliseconds, record.ReasonLifetimeFar:
		return errcode.ExpiryTooFar
	}
	return f.Cause().Code()
}

// isSentence reports whether the reason stands by itself, and does not go on after the name of a field.
func (f Fault) isSentence() bool {
	return slices.Contains([]string{reasonUnterminated, reasonRawControl, reasonEscape, reasonSurrogate, reasonUTF8}, f.reason)
}

// Text gives the fault in words; bytes are counted from 1.
func (f Fault) Text() string {
	text := make([]byte, 0, 128)
	if f.isUnknownKey {
		text = append(text, "unknown key "+Quote(f.field)+": "...)
	} else if f.field != "" {
		text = append(text, f.field...)
		if f.isSentence() {
			text = append(text, ':')
		}
		text = append(text, ' ')
	}
	text = append(text, f.reason...)
	text = append(text, " (at byte "...)
	return string(append(strconv.AppendInt(text, int64(f.at)+1, 10), ')'))
}

// The reasons for which a JSON text is refused.
const (
	reasonNoBody       = "the body is empty: send one JSON object"
	reasonBOM          = "the text begins with a byte order mark: send UTF-8 without one"
	reasonObject       = "this is not a JSON object: send one in braces"
	reasonKey          = "a key in double quotes is expected here"
	reasonColon        = "a colon must follow the key"
	reasonComma        = "a comma or a closing brace must follow the value"
	reasonTrailing     = "there are bytes after the object: send one object, a JSON array, or one object on each line as application/x-ndjson (with curl, use --data-binary: -d removes the line ends)"
	reasonString       = "must be a string in double quotes"
	reasonUnterminated = "the string does not end: close it with a double quote"
	reasonRawControl   = "there is a raw control character in a string: remove or escape it"
	reasonEscape       = `there is an unknown escape: use \" \\ \/ \b \f \n \r \t or \uXXXX`
	reasonSurrogate    = "there is half a surrogate pair: escape a character beyond U+FFFF as two halves"
	reasonUTF8         = "there is invalid UTF-8: send UTF-8"
	reasonSeconds      = "must be a number of seconds, or a string"
	reasonTruth        = "must be true or false"
	reasonNull         = "must not be null: leave the key out"
	reasonLeadingZero  = "must not begin with a zero"
	reasonNegative     = "must not be negative"
	reasonRange        = "does not fit 64 bits: Unix seconds have 10 digits"
	reasonRepeated     = "is given twice: give it once"
	reasonMissing      = "is missing: add it"
)

var byteOrderMark = []byte("\xef\xbb\xbf")

// scanner reads a JSON text from front to back and keeps the first fault. What its
// methods return after a fault means nothing.
//
// It owns data: escapes in strings are replaced in place, so what it returns aliases
// data, and a text can be read once only.
type scanner struct {
	data  []byte
	at    int
	fault Fault
}

func (s *scanner) fail(field, reason string) { s.failAt(s.at, field, reason) }

func (s *scanner) failAt(at int, field, reason string) {
	if !s.fault.Found() {
		s.fault = Fault{field: field, reason: reason, at: at}
	}
}

func (s *scanner) failed() bool { return s.fault.Found() }

// space skips the whitespace of JSON.
func (s *scanner) space() {
	for s.at < len(s.data) && isSpace(s.data[s.at]) {
		s.at++
	}
}

func isSpace(b byte) bool { return b == ' ' || b == '\n' || b == '\r' || b == '\t' }

// peek returns the byte at the scanner, or 0 at the end. A NUL byte begins nothing
// in JSON, so the two need not be told apart.
func (s *scanner) peek() byte {
	if s.at < len(s.data) {
		return s.data[s.at]
	}
	return 0
}

// take steps over b if it is at the scanner.
func (s *scanner) take(b byte) bool {
	if s.peek() != b {
		return false
	}
	s.at++
	return true
}

// object reads one object, and whitespace around it, to the end of the text. It
// calls value with each key and the scanner at the key's value.
func (s *scanner) object(value func(key []byte)) {
	s.space()
	if !s.take('{') {
		s.failObject()
		return
	}
	s.space()
	for more := !s.take('}'); more && !s.failed(); {
		s.space()
		if s.peek() != '"' {
			s.fail("", reasonKey)
			return
		}
		key := s.text("")
		s.space()
		if !s.take(':') {
			s.fail("", reasonColon)
			return
		}
		s.space()
		value(key)
		if s.failed() {
			return
		}
		s.space()
		more = s.take(',')
		if !more && !s.take('}') {
			s.fail("", reasonComma)
		}
	}
	s.space()
	if s.at < len(s.data) {
		s.fail("", reasonTrailing)
	}
}

func (s *scanner) failObject() {
	switch {
	case s.at == len(s.data):
		s.fail("", reasonNoBody)
	case bytes.HasPrefix(s.data[s.at:], byteOrderMark):
		s.fail("", reasonBOM)
	default:
		s.fail("", reasonObject)
	}
}

// once notes that field is being read, and fails if it was before.
func (s *scanner) once(field string, seen bool) {
	if seen {
		s.fail(field, reasonRepeated)
	}
}

// name reads a string that is a user ID or a segment title.
func (s *scanner) name(field string) []byte {
	start := s.at
	value := s.text(field)
	if s.failed() {
		return nil
	}
	if reason := record.CheckName(value); reason != "" {
		s.at = start
		s.fail(field, reason)
		return nil
	}
	return value
}

// truth reads true or false.
func (s *scanner) truth(field string) bool {
	first := s.peek()
	if first != 't' && first != 'f' {
		s.fail(field, reasonTruth)
	}
	s.skipValue(0)
	return first == 't'
}

// numberOrText reads a string, or a number of seconds, which it rounds up. text is nil for a number.
func (s *scanner) numberOrText(field string) (seconds int64, text []byte) {
	start := s.at
	switch first := s.peek(); {
	case first == '"':
		return 0, s.text(field)
	case isDigit(first):
	case first == '-':
		s.fail(field, reasonNegative)
	case bytes.HasPrefix(s.data[start:], []byte("null")):
		s.fail(field, reasonNull)
	default:
		s.fail(field, reasonSeconds)
	}
	for ; isDigit(s.peek()); s.at++ {
		seconds = seconds*10 + int64(s.peek()-'0')
	}
	digits, next := s.at-start, s.peek()
	if digits > 1 && s.data[start] == '0' {
		s.failAt(start, field, reasonLeadingZero)
	}
	if digits <= exactDigits && next != '.' && next != 'e' && next != 'E' {
		return seconds, nil
	}
	s.at = start
	s.skipNumber()
	seconds, ok := record.Seconds(string(s.data[start:s.at]))
	if !ok {
		s.failAt(start, field, reasonRange)
	}
	return seconds, nil
}

// exactDigits is how many decimal digits always fit an int64.
const exactDigits = 18
