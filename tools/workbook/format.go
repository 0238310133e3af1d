package workbook

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const codeMax = 1024 // bytes; Excel allows 255 characters

// These stand in a mask for what is not literal text. No XML has them.
const (
	zeroPlace  = "\x00" // a digit, or 0
	emptyPlace = "\x01" // a digit, or nothing
	spacePlace = "\x02" // a digit, or a space
	point      = "\x03"
	general    = "\x04" // the whole number or text

	places = zeroPlace + emptyPlace + spacePlace
)

// format is a number format. Most of a workbook's are not used in the sheet, so each is parsed when a cell needs it.
type format struct {
	code     string
	sections []section // for numbers; the first that fits applies
	forText  string    // a mask
	parsed   bool
}

// section is a part of a format between semicolons.
type section struct {
	relation string // to bound, of the numbers that it is for: one or two of <, = and >; "": it is for all
	bound    float64

	kind    Kind
	mask    string
	power   int  // of ten, by which a number is multiplied to be shown
	grouped bool // by thousands
	isText  bool

	// Of a time or a duration.
	numerals string  // those letters of ymdhs that stand for digits, outside brackets
	unit     float64 // the seconds of what is in brackets
}

// builtIn returns the code that a workbook need not spell out, or one with the same meaning. Currencies depend on the
// reader's country. 27 to 36 and 50 to 58 are East Asian, 59 to 81 Thai.
func builtIn(id string) string {
	n, _ := strconv.Atoi(id)
	switch {
	case n == 46 || n == 79:
		return "[h]"
	case n == 22 || n == 77:
		return "d h"
	case 18 <= n && n <= 21 || n == 32 || n == 33 || n == 45 || n == 47 || 75 <= n && n <= 80:
		return "h"
	case 14 <= n && n <= 17 || 27 <= n && n <= 36 || 50 <= n && n <= 58 || 71 <= n && n <= 81:
		return "d"
	}
	return builtInNumbers[n]
}

var builtInNumbers = map[int]string{
	1: "0", 2: "0.00", 3: "#,##0", 4: "#,##0.00", 9: "0%", 10: "0.00%", 11: "0.00E+00", 12: "# ?/?", 13: "# ??/??",
	37: "#,##0;(#,##0)", 38: "#,##0;(#,##0)", 39: "#,##0.00;(#,##0.00)", 40: "#,##0.00;(#,##0.00)", 48: "##0.0E+0",
}

func (b *book) readFormats(name string) error {
	var ids []string
	byID := map[string]*format{}
	err := b.scan(name, visitors{
		{"numFmts", "numFmt"}: func(e element) { byID[e.attr("numFmtId")] = &format{code: e.attr("formatCode")} },
		{"cellXfs", "xf"}:     func(e element) { ids = append(ids, e.attr("numFmtId")) },
	})
	for _, id := range ids {
		if byID[id] == nil {
			byID[id] = &format{code: builtIn(id)}
		}
		b.formats = append(b.formats, byID[id])
	}
	return err
}

var noFormat = &format{parsed: true}

// formatOf returns noFormat for a style that the workbook does not have.
func (b *book) formatOf(style string) (_ *format, known bool) {
	i, err := strconv.ParseUint(cmp.Or(style, "0"), 10, 64)
	if err != nil || i >= uint64(len(b.formats)) {
		return noFormat, err == nil && i == 0 // a workbook need not have styles
	}
	f := b.formats[i]
	if !f.parsed && len(f.code) <= codeMax {
		f.parse()
	}
	return f, f.parsed
}

func (f *format) parse() {
	for code, more := f.code, f.code != ""; more; {
		var s section
		code, more = s.parse(code)
		if len(f.sections) == 3 || s.isText && !more {
			f.forText = strings.ReplaceAll(s.mask, point, ".")
			if len(f.sections) > 0 {
				break
			}
		}
		f.sections = append(f.sections, s)
	}
	// Without conditions, the sections are for positive numbers, negative ones and zero.
	switch s := f.sections; {
	case len(s) == 2:
		s[0].relation = cmp.Or(s[0].relation, ">=")
		if s[0].relation == ">=" && s[0].bound == 0 {
			s[1].relation = cmp.Or(s[1].relation, "<")
		}
	case len(s) == 3 && !s[0].isForNegatives():
		s[0].relation, s[1].relation = cmp.Or(s[0].relation, ">"), cmp.Or(s[1].relation, "<")
	}
	f.parsed = true
}

// firstToken returns what a code begins with: text in quotes or brackets, a character with the one that it applies to, a
// keyword, or a character.
func firstToken(code string) string {
	_, size := utf8.DecodeRuneInString(code)
	switch c := code[0]; {
	case c == '"':
		text, _, _ := strings.Cut(code[1:], `"`)
		size = min(len(text)+2, len(code))
	case c == '[':
		size = max(strings.IndexByte(code, ']')+1, 1)
	case c == '\\' || c == '_' || c == '*':
		_, size = utf8.DecodeRuneInString(code[1:])
		size++
	case c|' ' == 'e' && len(code) > 1 && (code[1] == '+' || code[1] == '-'):
		size = 2
	case c|' ' == 'g' && strings.EqualFold(code[:min(len(code), len("general"))], "general"):
		size = len("general")
	}
	return code[:size]
}

var marks = map[string]string{"0": zeroPlace, "#": emptyPlace, "?": spacePlace, "@": general, "general": general}

// parse reads a code up to a semicolon, and returns what follows that.
func (s *section) parse(code string) (rest string, more bool) {
	var mask, bare []byte
	hasPlace, hasPoint, hasEra := false, false, false
	for code != "" && !more {
		token := firstToken(code)
		if code = code[len(token):]; len(token) == 1 {
			bare = append(bare, token...)
		}
		switch lower := strings.ToLower(token); {
		case token == ";":
			more = true
		case token[0] == '[':
			mask = append(mask, s.readBrackets(strings.Trim(token, "[]"))...)
		case token[0] == '"':
			mask = append(mask, strings.Trim(token, `"`)...)
		case token[0] == '\\':
			mask = append(mask, token[1:]...)
		case token[0] == '_':
			mask = append(mask, ' ')
		case token[0] == '*', s.kind != Plain: // padding, or the rest of what is not written as it is shown
		case marks[lower] != "":
			mask, hasPlace, s.isText = append(mask, marks[lower]...), true, s.isText || token == "@"
		case len(token) == 1 && strings.Contains("ymdhs", lower):
			s.kind = Time
		case hasPlace && (lower == "e+" || lower == "e-"):
			s.kind = Scientific
		case token == "/" && hasPlace && !s.isText:
			s.kind = Fraction
		case token == "." && !hasPoint && !s.isText:
			mask, hasPoint = append(mask, point...), true
		case token == "," && len(mask) > 0 && strings.IndexByte(places+point, mask[len(mask)-1]) >= 0:
			if code != "" && strings.Contains("0#?", code[:1]) {
				s.grouped = true
			} else {
				s.power -= 3
			}
		default:
			if mask = append(mask, token...); token == "%" {
				s.power += 2
			}
			hasEra = hasEra || strings.Contains("abeg", lower) // or a weekday, in Asian calendars
		}
	}
	s.numerals = noNumeral.ReplaceAllString(strings.ToLower(string(bare)), "")
	if s.mask = strings.TrimSpace(string(mask)); !hasPlace && strings.HasPrefix(s.mask, "G/") { // General in East Asia
		s.mask = general
	} else if !hasPlace && hasEra && s.kind == Plain {
		s.kind = Time
	}
	return code, more
}

var (
	noNumeral = regexp.MustCompile(`d{3,}|m{3,}|am/pm|[^ymdhs]`)
	elapsed   = regexp.MustCompile(`(?i)^(h+|m+|s+)$`)
	condition = regexp.MustCompile(`^([<=>]{1,2}) *(.+)$`)
)

// readBrackets returns the text that a format's brackets show, which is a currency symbol. A colour or a language changes
// nothing.
func (s *section) readBrackets(within string) string {
	if currency, ok := strings.CutPrefix(within, "$"); ok {
		currency, _, _ = strings.Cut(currency, "-")
		return currency
	}
	if elapsed.MatchString(within) {
		s.kind, s.unit = Duration, map[byte]float64{'h': 3600, 'm': 60, 's': 1}[within[0]|' ']
	} else if m := condition.FindStringSubmatch(within); m != nil {
		s.relation = m[1]
		s.bound, _ = strconv.ParseFloat(m[2], 64)
	}
	return ""
}

// sectionOf returns how a number is shown.
func (f *format) sectionOf(number float64) section {
	for _, s := range f.sections {
		if s.relation == "" || strings.IndexByte(s.relation, "<=>"[1+cmp.Compare(number, s.bound)]) >= 0 {
			return s
		}
	}
	return section{mask: general}
}

// text returns the cell of a text, with what the format adds to it. One that the format hides stays.
func (f *format) text(text string) (Cell, error) {
	switch {
	case text == "" || f.forText == "" || f.forText == general:
		return Cell{Text: text}, nil
	case strings.Count(f.forText, general)*len(text) > cellMax:
		return Cell{}, errTooLarge
	}
	return Cell{Text: strings.ReplaceAll(f.forText, general, text), Alias: text}, nil
}
