// Package printable keeps text that users chose from acting on the terminal or the log that shows it.
package printable

import "unicode"

// IsControl reports whether a character acts on the text around it: the controls C0, DEL and C1, the separators of
// lines and paragraphs, and the marks that change the direction of writing.
func IsControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}
