package source

import (
	"net/netip"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// What mail programs, spreadsheets, editors and terminals put around a name. The rules only refuse, and never repair: they
// cannot know which form the cluster has.

// isPlain reports whether a name is a word, a number, a UUID or an address in lower case, all in ASCII. Most names are, and skip the
// slower checks.
func isPlain(id string) bool {
	allowed := &wordBytes
	if at := strings.IndexByte(id, '@'); at > 0 && at == strings.LastIndexByte(id, '@') {
		allowed = &addressBytes
	}
	for i := range len(id) {
		if !allowed[id[i]] {
			return false
		}
	}
	return isAlphanumeric(id[0]) && isAlphanumeric(id[len(id)-1])
}

const lowerAndDigits = "abcdefghijklmnopqrstuvwxyz0123456789"

var (
	wordBytes    = byteSet(lowerAndDigits + strings.ToUpper(lowerAndDigits) + "-_")
	addressBytes = byteSet(lowerAndDigits + "-_.+@")
)

func byteSet(members string) (set [256]bool) {
	for i := range len(members) {
		set[members[i]] = true
	}
	return set
}

func isAlphanumeric(c byte) bool { return wordBytes[c] && c != '-' && c != '_' }

func isQuote(r rune) bool { return r == '`' || unicode.Is(unicode.Quotation_Mark, r) }

func ends(text string) (first, last rune) {
	first, _ = utf8.DecodeRuneInString(text)
	last, _ = utf8.DecodeLastRuneInString(text)
	return first, last
}

// isWrapped reports whether a whole title stands in quotes or in markup. Titles are prose, so `TV 55"` and `Sports (EU)` pass.
func isWrapped(title string) bool {
	first, last := ends(strings.TrimPrefix(title, "=")) // ="007" keeps a spreadsheet from converting a name
	return isQuote(first) && isQuote(last) || first == '<' && last == '>' || first == '*' && last == '*'
}

var (
	// A bullet, a comment or the number of an item; a link; a byte order mark that was read as Latin-1.
	decorationBefore = regexp.MustCompile(`^(([-+*#]+|//|\d+[.):])\s|(?i:mailto|smtp|tel):|ï»¿)`)
	// A comment; a text that was cut short; the end of a line, as Excel, terminals and programs spell it out.
	decorationAfter = regexp.MustCompile(`\s(#|//|--)|(\.\.\.|_x000[AD]_|\^M|\\r|\\n)$`)
)

// isBullet reports whether a character is a symbol or a punctuation mark beyond ASCII.
func isBullet(r rune) bool { return r >= utf8.RuneSelf && (unicode.IsSymbol(r) || unicode.IsPunct(r)) }

// isDecorated reports whether an ID has something around it. It allows for {3F2504E0-4F89}, (555) 010-0123 and base64.
func isDecorated(id string) bool {
	first, last := ends(id)
	switch {
	case isQuote(first), strings.ContainsRune("<[>", first), isBullet(first) && strings.ContainsAny(id, lowerAndDigits):
		return true
	case strings.Contains(id, "  "), strings.Contains(id, ": "): // a second column, or a label
		return true
	case isQuote(last), strings.ContainsRune(">])…", last):
		return true
	case first == last && (first == '*' || first == '~'), first == '{' && strings.ContainsAny(id, `"'@`):
		return true
	case strings.IndexByte(id, '@') > 0 && strings.Contains(id, ".") && !isBareAddress(id):
		return true
	}
	// The expressions are slow, and each of their alternatives needs one of these characters.
	return strings.ContainsAny(id, " :ï_^\\\u00a0") && (decorationBefore.MatchString(id) || decorationAfter.MatchString(id)) || strings.HasSuffix(id, "...")
}

// isBareAddress reports whether nothing stands beside the email address in an ID, except a provider as in auth0|ann@example.com.
func isBareAddress(id string) bool {
	local, domain, _ := strings.Cut(id, "@")
	isBeside := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`<>()[]",;:?`, r) }
	isForeign := func(r rune) bool {
		return !unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) && !strings.ContainsRune(".-_", r)
	}
	return !strings.ContainsAny(local[:1], "#*-") && !strings.ContainsFunc(local, isBeside) &&
		!strings.ContainsFunc(domain, isForeign) && strings.Trim(domain, ".-_") == domain
}

var tableFooter = regexp.MustCompile(`^\(?\d+ (rows?|records?)\b`)

// isTableLine reports whether an ID is the ruler or the footer of a table, as psql, mysql or Markdown draw it.
func isTableLine(id string) bool {
	return strings.TrimLeftFunc(id, isDrawn) == "" || strings.Contains(id, " r") && tableFooter.MatchString(id)
}

func isDrawn(r rune) bool { return strings.ContainsRune("-=+|:_*~# ", r) || r >= '─' && r <= '╿' }

// isRuler reports whether a whole row is a line of dashes.
func isRuler(fields []string) bool {
	hasDashes := false
	for _, field := range fields {
		if strings.TrimLeftFunc(field, isDrawn) != "" {
			return false
		}
		hasDashes = hasDashes || strings.Contains(field, "--") || strings.Contains(field, "──")
	}
	return hasDashes
}

var (
	groupedNumber = regexp.MustCompile(`^-?([1-9]\d{0,2}([.,'’ \x{a0}\x{202f}]\d{3})+([.,]0+)?|\d+,0+)$`)
	phoneNumber   = regexp.MustCompile(`^[+(0][\d() -]{6,24}$`)
)

// isGrouped reports whether a text is a number with separators between its thousands, or with decimals that a format has added.
func isGrouped(text string) bool {
	if strings.ContainsFunc(text, unicode.IsLetter) || !groupedNumber.MatchString(text) {
		return false
	}
	_, err := netip.ParseAddr(text)
	return err != nil
}

func isPhoneNumber(id string) bool { return phoneNumber.MatchString(id) }
