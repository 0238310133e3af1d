package decode

import (
	"unicode/utf16"
	"unicode/utf8"
)

// text reads a string and returns its value. The value aliases the text that is
// read: an escape is never shorter than what it stands for, so the value fits.
func (s *scanner) text(field string) []byte {
	if s.failed() {
		return nil
	}
	if !s.take('"') {
		s.fail(field, reasonString)
		return nil
	}
	start, rest := s.at, s.data[s.at:]
	length, seen := 0, byte(0)
	for ; length < len(rest) && !endsPlainText[rest[length]]; length++ {
		seen |= rest[length]
	}
	switch s.at += length; {
	case length == len(rest):
		s.fail(field, reasonUnterminated)
	case rest[length] == '"':
		s.at++
		return s.checkText(field, rest[:length:length], seen)
	case rest[length] == '\\':
		return s.escapedText(field, start)
	default:
		s.fail(field, reasonRawControl)
	}
	return nil
}

// endsPlainText is true for the bytes that do not stand for themselves in a string.
var endsPlainText = func() (ends [256]bool) {
	for b := range ends {
		ends[b] = b < ' ' || b == '"' || b == '\\'
	}
	return ends
}()

// checkText checks the encoding of a value. seen is all its bytes or-ed together.
func (s *scanner) checkText(field string, value []byte, seen byte) []byte {
	if seen >= utf8.RuneSelf && !utf8.Valid(value) {
		s.at -= len(value) + 1
		s.fail(field, reasonUTF8)
		return nil
	}
	return value
}

// escapedText goes on with a string that began at start, at its first escape.
func (s *scanner) escapedText(field string, start int) []byte {
	end := s.at // of the value so far
	for s.at < len(s.data) {
		b := s.data[s.at]
		switch {
		case b == '"':
			s.at++
			value := s.data[start:end:end]
			if !utf8.Valid(value) {
				s.at = start
				s.fail(field, reasonUTF8)
				return nil
			}
			return value
		case b == '\\':
			r, n, reason := unescape(s.data[s.at:])
			if reason != "" {
				s.fail(field, reason)
				return nil
			}
			end += utf8.EncodeRune(s.data[end:], r)
			s.at += n
		case b < ' ':
			s.fail(field, reasonRawControl)
			return nil
		default:
			s.data[end] = b
			end++
			s.at++
		}
	}
	s.fail(field, reasonUnterminated)
	return nil
}

// unescape decodes the escape at the front of data, which begins with a backslash.
// n is its length in bytes.
func unescape(data []byte) (r rune, n int, reason string) {
	if len(data) < 2 {
		return 0, 0, reasonUnterminated
	}
	switch data[1] {
	case '"', '\\', '/':
		return rune(data[1]), 2, ""
	case 'b':
		return '\b', 2, ""
	case 'f':
		return '\f', 2, ""
	case 'n':
		return '\n', 2, ""
	case 'r':
		return '\r', 2, ""
	case 't':
		return '\t', 2, ""
	case 'u':
		return unescapeUnicode(data)
	default:
		return 0, 0, reasonEscape
	}
}

// unescapeUnicode decodes \uXXXX, and the two of them that a character beyond U+FFFF
// takes.
func unescapeUnicode(data []byte) (r rune, n int, reason string) {
	first, ok := hexUnit(data)
	if !ok {
		return 0, 0, reasonEscape
	}
	if !utf16.IsSurrogate(first) {
		return first, 6, ""
	}
	second, ok := hexUnit(data[6:])
	if !ok {
		return 0, 0, reasonSurrogate
	}
	r = utf16.DecodeRune(first, second)
	if r == utf8.RuneError {
		return 0, 0, reasonSurrogate
	}
	return r, 12, ""
}

// hexUnit decodes the \uXXXX at the front of data.
func hexUnit(data []byte) (unit rune, ok bool) {
	if len(data) < 6 || data[0] != '\\' || data[1] != 'u' {
		return 0, false
	}
	for _, b := range data[2:6] {
		digit := hexDigit(b)
		if digit > 15 {
			return 0, false
		}
		unit = unit<<4 | rune(digit)
	}
	return unit, true
}
