package decode

import (
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"

	"headcount/internal/record"
)

var byteOrderMark = []byte("\xef\xbb\xbf")

// scanner judges the values of a JSON text, and keeps the first fault. What its methods return after a fault means nothing.
//
// It owns data: escapes in strings are replaced in place, so what it returns aliases data, and a text can be read once only.
type scanner struct {
	data  []byte
	fault Fault
}

// fail notes a fault at an offset. The reason "" is no fault.
func (s *scanner) fail(at int, field, reason string) {
	if !s.failed() {
		s.fault = Fault{field: field, reason: reason, at: at}
	}
}

// failSentence is fail for a reason that stands by itself.
func (s *scanner) failSentence(at int, field, reason string) {
	if !s.failed() {
		s.fault = Fault{field: field, reason: reason, at: at, isSentence: true}
	}
}

// failSyntax notes an error of [tokens].
func (s *scanner) failSyntax(field string, err error) {
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok && syntax.Err != io.ErrUnexpectedEOF {
		s.failSentence(int(syntax.ByteOffset), field, reasonMalformed+syntax.Err.Error())
		return
	}
	s.failSentence(len(s.data), field, reasonCut)
}

// failMissing notes that the object lacks a key.
func (s *scanner) failMissing(field string) { s.fail(len(s.data), field, reasonMissing) }

func (s *scanner) failed() bool { return s.fault.Found() }

// raw returns a value as it is written.
func (s *scanner) raw(v value) []byte { return s.data[v.at:v.end:v.end] }

// first returns the byte that tells a value's kind, or 0 at the end of the text.
func (s *scanner) first(v value) byte {
	if v.at == v.end {
		return 0
	}
	return s.data[v.at]
}

// object reads the text, which must be one object. It calls member with each key and its value, which may be malformed: member
// must pass it to a method that judges it, if only to [scanner.wellFormed].
func (s *scanner) object(member func(key []byte, v value)) {
	start := skipSpace(s.data, 0)
	if start == len(s.data) || s.data[start] != '{' {
		s.fail(start, "", whyNoObject(s.data[start:]))
		return
	}
	t := openTokens(s.data, start)
	defer t.close()
	err := t.bracket()
	for isFirst := true; err == nil && t.more(); isFirst = false {
		key, v := t.member()
		if key.err != nil {
			s.failKey(key, isFirst)
			return
		}
		member(s.text("", key), v)
		if s.failed() {
			return
		}
	}
	if err == nil {
		err = t.bracket()
	}
	if err != nil {
		s.failSyntax("", err)
	} else if end := skipSpace(s.data, t.offset()); end < len(s.data) {
		s.fail(end, "", reasonTrailing)
	}
}

// failKey notes a malformed key. Keys without double quotes, as a shell leaves them, and a comma before the closing brace are
// common, and the library's error does not say what to change.
func (s *scanner) failKey(key value, isFirst bool) {
	hasComma := s.first(key) == ','
	if hasComma && !isFirst {
		key.at = skipSpace(s.data, key.at+1)
	}
	if (isFirst || hasComma) && key.at < key.end && s.first(key) != '"' {
		s.fail(key.at, "", reasonKey)
		return
	}
	s.failSyntax("", key.err)
}

func whyNoObject(text []byte) (reason string) {
	switch {
	case len(text) == 0:
		return reasonNoBody
	case bytes.HasPrefix(text, byteOrderMark):
		return reasonBOM
	}
	return reasonObject
}

// elements calls element with the number and the value of each element of an array. notArray refuses any other value.
func (s *scanner) elements(field string, array value, notArray string, element func(n int, v value)) {
	if s.first(array) != '[' {
		s.fail(array.at, field, notArray)
	}
	if s.failed() {
		return
	}
	if array.err != nil {
		s.failSyntax("", array.err)
		return
	}
	t := openTokens(s.data, array.at)
	defer t.close()
	_ = t.bracket() // the array is well-formed
	for n := 0; !s.failed() && t.more(); n++ {
		element(n, t.next())
	}
}

// wellFormed checks a value whose meaning does not matter yet. It judges neither UTF-8 nor surrogates.
func (s *scanner) wellFormed(v value) bool {
	switch {
	case v.err != nil:
		s.failSyntax("", v.err)
	case v.end == len(s.data) && isDigit(s.data[v.end-1]): // more digits might have followed
		s.failSyntax("", io.ErrUnexpectedEOF)
	default:
		if at := tooDeepAt(s.raw(v)); at >= 0 {
			s.fail(v.at+at, "", reasonDeep)
		}
	}
	return !s.failed()
}

// once fails if the field of a value was seen before.
func (s *scanner) once(field string, v value, seen bool) {
	if seen {
		s.fail(v.at, field, reasonRepeated)
	}
}

// text reads a string.
func (s *scanner) text(field string, v value) []byte {
	if s.first(v) != '"' {
		s.fail(v.at, field, reasonString)
		return nil
	}
	if v.err != nil {
		s.failSyntax(field, v.err)
		return nil
	}
	inside := s.data[v.at+1 : v.end-1 : v.end-1]
	if isPlain(inside) {
		return inside
	}
	if !utf8.Valid(inside) {
		s.failSentence(v.at+1, field, reasonUTF8)
		return nil
	}
	text, ok := unescape(s.raw(v))
	if !ok {
		s.failSentence(v.at+1, field, reasonSurrogate)
	}
	return text
}

// isPlain reports whether the inside of a string is ASCII without escapes, as nearly all keys and names are.
func isPlain(inside []byte) bool {
	for _, b := range inside {
		if b >= utf8.RuneSelf || b == '\\' {
			return false
		}
	}
	return true
}

// name reads a string that is a user ID or a segment title.
func (s *scanner) name(field string, v value) []byte {
	name := s.text(field, v)
	if reason := record.CheckName(name); reason != "" {
		s.fail(v.at, field, reason)
	}
	return name
}

// truth reads true or false.
func (s *scanner) truth(field string, v value) bool {
	if s.first(v) != 't' && s.first(v) != 'f' {
		s.fail(v.at, field, reasonTruth)
	}
	return s.wellFormed(v) && s.first(v) == 't'
}

// numberOrText reads a string, or a number of seconds, which it rounds up. text is nil for a number.
func (s *scanner) numberOrText(field string, v value) (seconds int64, text []byte) {
	switch first := s.first(v); {
	case first == '"':
		return 0, s.text(field, v)
	case first == '0' && v.at+1 < len(s.data) && isDigit(s.data[v.at+1]):
		s.fail(v.at, field, reasonLeadingZero)
	case isDigit(first):
		return s.seconds(field, v), nil
	case first == '-':
		s.fail(v.at, field, reasonNegative)
	case bytes.HasPrefix(s.raw(v), []byte("null")):
		s.fail(v.at, field, reasonNull)
	default:
		s.fail(v.at, field, reasonSeconds)
	}
	return 0, nil
}

// seconds reads a value that begins with a digit, and rounds it up. It allocates nothing for whole seconds.
func (s *scanner) seconds(field string, v value) int64 {
	if whole, rest, ok := CutNumber(s.raw(v), wholeSecondsMax); ok && len(rest) == 0 {
		return int64(whole)
	}
	if !s.wellFormed(v) {
		return 0
	}
	seconds, ok := record.Seconds(string(s.raw(v)))
	if !ok {
		s.fail(v.at, field, reasonRange)
	}
	return seconds
}

// wholeSecondsMax is the greatest number of 18 digits, all of which fit an int64.
const wholeSecondsMax = 1e18 - 1
