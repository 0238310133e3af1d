package listing

import (
	"bytes"
	"unicode"
	"unicode/utf8"
)

// Closeness says how well a title matches a search. A lower value is a closer match.
type Closeness int

const (
	same Closeness = iota
	sameButForCase
	begins
	hasWord // the text stands in the title without a letter or digit on either side
	contains
	// NoMatch is the closeness of a title that lacks the text.
	NoMatch
)

// Search finds a text in titles, ignoring case. It is not safe for concurrent use.
type Search struct {
	text          string
	folded, title []byte
}

// NewSearch returns the search for a text. The empty text matches every title as a prefix.
func NewSearch(text string) *Search { return &Search{text: text, folded: appendFolded(nil, text)} }

// Match returns how well a title matches the search.
func (s *Search) Match(title string) Closeness {
	switch s.text {
	case "":
		return begins
	case title:
		return same
	}
	s.title = appendFolded(s.title[:0], title)
	switch at := bytes.Index(s.title, s.folded); {
	case at < 0:
		return NoMatch
	case at > 0 && s.isWordFrom(at):
		return hasWord
	case at > 0:
		return contains
	case len(s.title) > len(s.folded):
		return begins
	default:
		return sameButForCase
	}
}

// isWordFrom reports whether the text is a whole word of the folded title, at its first occurrence or a later one.
func (s *Search) isWordFrom(at int) bool {
	for {
		before, _ := utf8.DecodeLastRune(s.title[:at])
		after, _ := utf8.DecodeRune(s.title[at+len(s.folded):])
		if !isInWord(before) && !isInWord(after) {
			return true
		}
		next := bytes.Index(s.title[at+1:], s.folded)
		if next < 0 {
			return false
		}
		at += 1 + next
	}
}

func isInWord(r rune) bool { return unicode.IsLetter(r) || unicode.IsNumber(r) || unicode.IsMark(r) }

// appendFolded appends text in lower case. It goes by way of upper case, which letters such as σ and ς have in common.
func appendFolded(dst []byte, text string) []byte {
	for _, r := range text {
		switch {
		case r >= utf8.RuneSelf:
			dst = utf8.AppendRune(dst, unicode.ToLower(unicode.ToUpper(r)))
		case 'A' <= r && r <= 'Z':
			dst = append(dst, byte(r-'A'+'a'))
		default:
			dst = append(dst, byte(r))
		}
	}
	return dst
}
