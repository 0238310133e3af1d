// Package shell quotes the words of a command that a user may paste into sh, dash, bash or zsh.
package shell

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"headcount/internal/printable"
)

// Quote returns a word as a shell must be given it: unchanged if it is plain, and else in single quotes.
//
// A word with a control character or invalid UTF-8 is written as $'…' with octal escapes, so that it can be printed.
// A shell older than POSIX.1-2024 reads those escapes literally, and runs nothing either.
func Quote(word string) string {
	switch {
	case !utf8.ValidString(word) || strings.ContainsFunc(word, printable.IsControl):
		return escaped(word)
	case word == "" || word[0] == '=' || strings.ContainsFunc(word, isSpecial): // zsh expands =name to a path
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return word
}

func isSpecial(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-+=.,:/@%", r)
}

// escaped writes no apostrophe as \', which would end the quotes in a shell that does not know $'…'.
func escaped(word string) string {
	quoted := []byte("$'")
	for word != "" {
		r, size := utf8.DecodeRuneInString(word)
		for _, b := range []byte(word[:size]) {
			if printable.IsControl(r) || r == utf8.RuneError || r == '\'' || r == '\\' {
				quoted = fmt.Appendf(quoted, `\%03o`, b)
			} else {
				quoted = append(quoted, b)
			}
		}
		word = word[size:]
	}
	return string(quoted) + "'"
}
