package decode

import "strings"

// skipValue steps over one value of any kind and checks that it is well-formed:
// brackets, separators, numbers, words, escapes. It judges neither UTF-8 nor
// surrogates, so that a record with a bad name is that record's fault only.
//
// Where the text ends inside the value, or might, the fault is at its very end: so
// a reader can tell "more is needed" from "no continuation can mend this".
func (s *scanner) skipValue(depth int) {
	switch b := s.peek(); {
	case depth == 0 && (b == '{' || b == '['):
		s.fail("", reasonDeep)
	case b == '{':
		s.at++
		s.skipMembers(depth-1, '}')
	case b == '[':
		s.at++
		s.skipMembers(depth-1, ']')
	case b == '"':
		s.skipText()
	case b == '-' || isDigit(b):
		s.skipNumber()
	case b == 't':
		s.skipWord("true")
	case b == 'f':
		s.skipWord("false")
	case b == 'n':
		s.skipWord("null")
	default:
		s.fail("", reasonValue)
	}
}

// skipMembers steps over the rest of an object or array that the byte closing ends.
func (s *scanner) skipMembers(depth int, closing byte) {
	s.space()
	if s.take(closing) {
		return
	}
	for !s.failed() {
		s.space()
		if closing == '}' {
			s.skipKey()
		}
		s.skipNext(depth)
		if s.failed() || s.take(closing) {
			return
		}
		if !s.take(',') {
			s.fail("", reasonComma)
		}
	}
}

func (s *scanner) skipNext(depth int) {
	if s.failed() {
		return
	}
	s.skipValue(depth)
	s.space()
}

func (s *scanner) skipKey() {
	if s.peek() != '"' {
		s.fail("", reasonKey)
		return
	}
	s.skipText()
	s.space()
	if !s.failed() && !s.take(':') {
		s.fail("", reasonColon)
	}
	s.space()
}

func (s *scanner) skipText() {
	s.at++
	for s.at < len(s.data) {
		b := s.data[s.at]
		switch {
		case b < ' ':
			s.fail("", reasonRawControl)
			return
		case b == '\\':
			if s.skipEscape(); s.failed() {
				return
			}
		default:
			s.at++
			if b == '"' {
				return
			}
		}
	}
	s.fail("", reasonUnterminated)
}

func (s *scanner) skipEscape() {
	s.at++
	switch b := s.peek(); {
	case b == 'u':
		s.at++
		for range 4 {
			if hexDigit(s.peek()) > 15 {
				s.fail("", reasonEscape)
				return
			}
			s.at++
		}
	case b != 0 && strings.IndexByte(`"\/bfnrt`, b) >= 0:
		s.at++
	default:
		s.fail("", reasonEscape)
	}
}

// skipNumber steps over a number, which ends where something else begins.
func (s *scanner) skipNumber() {
	s.take('-')
	if !s.take('0') {
		s.skipDigits()
	}
	if s.take('.') {
		s.skipDigits()
	}
	if s.take('e') || s.take('E') {
		if !s.take('+') {
			s.take('-')
		}
		s.skipDigits()
	}
	if s.at == len(s.data) {
		s.fail("", reasonNumber)
	}
}

func (s *scanner) skipDigits() {
	if !isDigit(s.peek()) {
		s.fail("", reasonNumber)
	}
	for isDigit(s.peek()) {
		s.at++
	}
}

func (s *scanner) skipWord(word string) {
	for i := range len(word) {
		if s.peek() != word[i] {
			s.fail("", reasonLiteral)
			return
		}
		s.at++
	}
}
