package encode

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"headcount/internal/listing"
)

// csvHeader begins with a byte order mark, without which Excel does not read UTF-8.
const csvHeader = "\uFEFFtitle,usersCount,change,expiring\r\n"

// CSV returns a page as a file for spreadsheets (RFC 4180). A figure that is not known is an empty cell.
func CSV(page listing.Page) []byte {
	file := []byte(csvHeader)
	for _, row := range page.Rows {
		file = append(Number(appendTitleCell(file, row.Title), ",", row.UsersCount), ',')
		if len(page.Ticks) > 0 {
			file = strconv.AppendInt(file, row.Change, 10)
		}
		if file = append(file, ','); page.Detail != listing.Counts {
			file = strconv.AppendInt(file, row.Expiring, 10)
		}
		file = append(file, "\r\n"...)
	}
	return file
}

// appendTitleCell writes a title so that a spreadsheet keeps it as text. Quotes alone do not do that, but they keep a
// spreadsheet that separates cells by semicolons from beginning one within the title.
func appendTitleCell(dst []byte, title string) []byte {
	if dst = append(dst, '"'); !staysText(title) {
		dst = append(dst, '\'')
	}
	return append(append(dst, strings.ReplaceAll(title, `"`, `""`)...), '"')
}

// staysText reports whether a spreadsheet leaves a title as it is. Formulas, numbers, amounts, times and most dates
// begin with something other than a letter. So does a title with an apostrophe in front, which therefore gets another:
// removing the first one always gives the title back.
func staysText(title string) bool {
	if first, _ := utf8.DecodeRuneInString(title); !unicode.IsLetter(first) {
		return false
	}
	end := strings.IndexFunc(title, func(r rune) bool { return !unicode.IsLetter(r) })
	if end < 0 {
		end = len(title)
	}
	word, rest := strings.ToLower(title[:end]), title[end:]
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
