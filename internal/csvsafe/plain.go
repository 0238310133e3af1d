package csvsafe

import (
	"regexp"
	"strconv"
	"strings"
)

// formulaSigns make a spreadsheet read a cell that begins with one as a formula.
const formulaSigns = "=+-@"

// signedID matches the usual IDs that begin with a sign. None can call a function or a program, which takes a word with
// a parenthesis, a bar or an exclamation mark. Base64 needs its padding or eight characters, because +1+1 is a sum.
var signedID = regexp.MustCompile(`^(` + strings.Join([]string{
	`[+-](\d*\.)?\d+([eE][+-]?\d+)?`,           // a number
	`\+[\d(][\d ()./-]*`,                       // a phone number
	`\+([A-Za-z\d+/]{7,}|[A-Za-z\d+/]+={1,2})`, // base64
	`-([\w-]{7,}|[\w-]+={1,2})`,                // base64 for URLs
}, "|") + `)$`)

// AppendPlain appends a name as a cell of a CSV for programs. It adds an apostrophe only before a formula, and before a
// name that [FromPlain] would otherwise change.
func AppendPlain(dst []byte, name string) []byte {
	// Without the clone, every name that a caller converts from bytes would be allocated.
	if hasFormulaSign(name) && !signedID.MatchString(strings.Clone(name)) || FromPlain(name) != name {
		name = "'" + name
	}
	// Some spreadsheets begin a cell after a semicolon, and \. ends PostgreSQL's COPY.
	if strings.ContainsAny(name, "\",;\r\n") || strings.TrimSpace(name) != name || name == `\.` {
		return appendQuoted(dst, name)
	}
	return append(dst, name...)
}

// FromPlain returns the name in a cell that [AppendPlain] has written, after a CSV reader has removed the quotes. Earlier
// releases put an apostrophe before numbers too. Their files must read as before, so this rule must not change.
func FromPlain(cell string) string {
	name, found := strings.CutPrefix(cell, "'")
	if bare := strings.TrimLeft(name, "'"); found && (hasFormulaSign(bare) || isChangedNumber(bare)) {
		return name
	}
	return cell
}

func hasFormulaSign(name string) bool {
	return name != "" && strings.IndexByte(formulaSigns, name[0]) >= 0
}

// shownDigitsMax is how many digits a spreadsheet shows of a number.
const shownDigitsMax = 11

// isChangedNumber reports whether a spreadsheet would show a name as another number, as it does 007 and 1e5.
func isChangedNumber(name string) bool {
	if n, err := strconv.Atoi(name); err == nil && strconv.Itoa(n) == name && len(name) <= shownDigitsMax {
		return false
	}
	_, err := strconv.ParseFloat(name, 64)
	return err == nil
}
