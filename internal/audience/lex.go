package audience

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// titleBytesMax is the API's bound on a title.
const titleBytesMax = 128

// The reasons for which a title is refused.
const (
	reasonUTF8         = "there is invalid UTF-8: send UTF-8"
	reasonUnterminated = "this title does not end: close it with a double quote"
	reasonEscape       = `this title has an unknown escape: write a backslash as \\, and a double quote as \"`
	reasonSurrogate    = "this title has half a surrogate pair: escape a character beyond U+FFFF as two halves"
	reasonControl      = "this title holds a control character: remove it"
	reasonTitleEmpty   = "this title is empty: use 1 to 128 bytes"
	reasonTitleLong    = "this title is longer than 128 bytes: use a shorter one"
	reasonStar         = "a star stands only at the end of a prefix, as in intent:auto:*: put the title in double quotes if the star is part of it"
)

type tokenKind uint8

const (
	tokenEnd tokenKind = iota
	tokenOperand
	tokenAnd
	tokenOr
	tokenNot
	tokenOpen
	tokenClose
)

type token struct {
	kind    tokenKind
	operand Operand
	text    string // as it was written
	at      int    // offset in bytes
}

// lexer reads one token at a time and keeps the first error. After that, every token is the end.
type lexer struct {
	text  string
	next  int // the offset after token
	token token
	err   *Error
}

func (l *lexer) fail(at int, reason string) {
	if l.err == nil {
		l.err = errorAt(l.text, at, reason)
	}
	l.next, l.token = len(l.text), token{kind: tokenEnd, at: len(l.text)}
}

// advance reads the next token.
func (l *lexer) advance() {
	rest := strings.TrimLeftFunc(l.text[l.next:], unicode.IsSpace)
	t := token{at: len(l.text) - len(rest)}
	length, reason := 1, ""
	switch first, size := utf8.DecodeRuneInString(rest); {
	case rest == "":
		length = 0
	case first == '(':
		t.kind = tokenOpen
	case first == ')':
		t.kind = tokenClose
	case first == '"' || first == '*' || beginsWord(first):
		t.kind, t.operand, length, reason = cutOperand(rest)
	case first == utf8.RuneError && size == 1:
		reason = reasonUTF8
	default:
		reason = adviceFor(first)
	}
	t.text = rest[:length]
	if l.next, l.token = t.at+length, t; reason != "" {
		l.fail(t.at, reason)
	}
}

// cutOperand reads the operand or the keyword at the front of text, where it takes length bytes.
func cutOperand(text string) (_ tokenKind, _ Operand, length int, reason string) {
	name, length, reason := cutName(text)
	written, rest := text[:length], text[length:]
	switch {
	case reason != "":
		return tokenOperand, Operand{}, length, reason
	case strings.HasPrefix(rest, "*"):
		return tokenOperand, Operand{Kind: Category, Name: name}, length + 1, checkCategory(name, rest[1:])
	case strings.EqualFold(written, "SAMPLE") && strings.HasPrefix(strings.TrimSpace(rest), "("):
		sample, more, reason := cutSample(rest)
		return tokenOperand, sample, length + more, reason
	}
	return kindOfWord(written), Titled(name), length, checkTitle(name)
}

// cutName reads the JSON string or the word, which may be empty, at the front of text.
func cutName(text string) (name string, length int, reason string) {
	if strings.HasPrefix(text, `"`) {
		return cutString(text)
	}
	word := leadingWord(text)
	return word, len(word), ""
}

// checkCategory returns what is wrong with the prefix before a star or with the text after it, or "".
func checkCategory(prefix, rest string) string {
	switch {
	case leadingWord(rest) != "" || strings.HasPrefix(rest, "*"):
		return reasonStar
	case prefix == "":
		return ""
	}
	return checkTitle(prefix)
}

func beginsWord(r rune) bool { return r != '-' && inWord(r) }

func inWord(r rune) bool {
	return unicode.In(r, unicode.Letter, unicode.Mark, unicode.Number) || strings.ContainsRune("_-.:/", r)
}

func leadingWord(text string) string {
	return text[:len(text)-len(strings.TrimLeftFunc(text, inWord))]
}

func kindOfWord(word string) tokenKind {
	switch {
	case strings.EqualFold(word, "AND"):
		return tokenAnd
	case strings.EqualFold(word, "OR"):
		return tokenOr
	case strings.EqualFold(word, "NOT"):
		return tokenNot
	}
	return tokenOperand
}

// cutString decodes the JSON string at the front of text, where it takes length bytes.
func cutString(text string) (title string, length int, reason string) {
	end := 1
	for ; end < len(text) && text[end] != '"'; end++ {
		if text[end] == '\\' {
			end++
		}
	}
	if end >= len(text) {
		return "", 0, reasonUnterminated
	}
	quoted := text[:end+1]
	switch {
	case !utf8.ValidString(quoted):
		reason = reasonUTF8
	case strings.ContainsFunc(quoted, unicode.IsControl):
		reason = reasonControl
	case json.Unmarshal([]byte(quoted), &title) != nil:
		reason = reasonEscape
	case strings.Count(title, "\uFFFD") > replacementCharacters(quoted): // encoding/json puts one for half a pair
		reason = reasonSurrogate
	}
	return title, len(quoted), reason
}

// replacementCharacters counts the U+FFFD that a JSON string spells out.
func replacementCharacters(quoted string) int {
	escapes := strings.ToLower(strings.ReplaceAll(quoted, `\\`, ""))
	return strings.Count(quoted, "\uFFFD") + strings.Count(escapes, `\ufffd`)
}

// checkTitle returns why no segment can have a title, or "".
func checkTitle(title string) string {
	switch {
	case title == "":
		return reasonTitleEmpty
	case len(title) > titleBytesMax:
		return reasonTitleLong
	case strings.ContainsFunc(title, unicode.IsControl):
		return reasonControl
	}
	return ""
}

// adviceFor says what to write for a character that begins no token. Most mean something in another language.
func adviceFor(r rune) string {
	const orQuote = ", or put the title in double quotes if this character is part of the title"
	switch {
	case r == '&':
		return "& is not an operator: write AND" + orQuote
	case r == '|':
		return "| is not an operator: write OR" + orQuote
	case r == '!' || r == '~' || r == '-':
		return string(r) + " is not an operator: write NOT, as in a AND NOT b" + orQuote
	case r == ',' || r == ';' || r == '+':
		return string(r) + " is not an operator: write AND or OR" + orQuote
	case r == '?' || r == '%':
		return string(r) + " is no wildcard: end a prefix with a star, as in intent:auto:*" + orQuote
	case strings.ContainsRune("[]{}", r):
		return string(r) + " does not group: use parentheses" + orQuote
	case r == '`' || unicode.Is(unicode.Quotation_Mark, r):
		return string(r) + " does not quote: put the title in straight double quotes"
	case !unicode.IsGraphic(r):
		return fmt.Sprintf("there is an invisible character, %U: remove it", r)
	}
	return string(r) + " needs quotes: put the whole title in double quotes"
}
