// Package printable keeps text that users chose from acting on the terminal or the log that shows it.
package printable

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// IsControl reports whether a character acts on the text around it: the controls C0, DEL and C1, the separators of
// lines and paragraphs, and the marks that change the direction of writing.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Line returns a text that shows as one line. A control character becomes an escape such as \u001b, and a byte that is
// not UTF-8 one such as \xff.
func Line(text string) string {
	for i := range len(text) {
		if !isPlain(text[i]) {
			return string(appendEscaped(nil, []byte(text), ""))
		}
	}
	return text
}

func isPlain(b byte) bool { return ' ' <= b && b <= '~' }

// appendEscaped escapes all control characters but those in kept. The escapes are those of JSON, whose values
// therefore stay the same.
func appendEscaped(dst, text []byte, kept string) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == utf8.RuneError && size == 1:
			dst = fmt.Appendf(dst, `\x%02x`, text[0])
		case IsControl(r) && !strings.ContainsRune(kept, r):
			dst = fmt.Appendf(dst, `\u%04x`, r)
		default:
			dst = append(dst, text[:size]...)
		}
		text = text[size:]
	}
	return dst
}
