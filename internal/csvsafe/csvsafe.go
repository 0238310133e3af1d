// Package csvsafe writes the names of every CSV. [AppendPlain] is for programs, and only keeps a spreadsheet from running
// a name. [AppendCell] is for spreadsheets, and also keeps them from converting one.
package csvsafe

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// AppendCell appends a name as a CSV cell that a spreadsheet keeps as text. Quoting alone does not achieve that, but it
// stops a spreadsheet that separates cells by semicolons from splitting the name.
func AppendCell(dst []byte, name string) []byte {
	if !staysText(name) {
		name = "'" + name
	}
	return appendQuoted(dst, name)
}

func appendQuoted(dst []byte, name string) []byte {
	return append(append(append(dst, '"'), strings.ReplaceAll(name, `"`, `""`)...), '"')
}

// staysText reports whether a spreadsheet leaves a name as it is. Formulas, numbers, amounts, times and most dates
// begin with something other than a letter. So does a name with an apostrophe in front, which therefore gets another:
// removing the first one always gives the name back.
func staysText(name string) bool {
	if first, _ := utf8.DecodeRuneInString(name); !unicode.IsLetter(first) {
		return false
	}
	end := strings.IndexFunc(name, func(r rune) bool { return !unicode.IsLetter(r) })
	if end < 0 {
		end = len(name)
	}
	word, rest := strings.ToLower(name[:end]), name[end:]
	if strings.TrimSpace(rest) == "" {
		return !truthWords[word]
	}
	return !dateWords[word] || !strings.ContainsFunc(rest, unicode.IsDigit)
}

// The words that spreadsheets convert, in English, German, French, Spanish, Italian, Portuguese and Dutch.
var (
	truthWords = wordsOf("true false wahr falsch vrai faux verdadero falso vero verdadeiro waar onwaar", false)
	dateWords  = wordsOf(`january february march april may june july august september october november december
		januar februar märz mrz mai juni juli oktober dezember
		janvier février mars avril juin juillet août septembre octobre novembre décembre
		enero febrero marzo abril mayo junio julio agosto septiembre octubre noviembre diciembre
		gennaio febbraio aprile maggio giugno luglio settembre ottobre dicembre
		janeiro fevereiro março maio junho julho setembro outubro novembro dezembro
		januari februari maart mrt mei augustus`, true)
)

// wordsOf returns the words of a text, and if asked their abbreviations of three letters or more.
func wordsOf(text string, abbreviated bool) map[string]bool {
	words := make(map[string]bool)
	for word := range strings.FieldsSeq(text) {
		words[word] = true
		for letters := []rune(word); abbreviated && len(letters) >= 3; letters = letters[:len(letters)-1] {
			words[string(letters)] = true
		}
	}
	return words
}
