package workbook

import (
	"cmp"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// format is what a number format says about the meaning of a number.
type format struct {
	isDate, isDuration bool
	mask               string // of a whole number: text, with a digitMark for each digit that is always shown
}

const (
	digitMark = "\x00" // no XML has it
	codeMax   = 1024   // bytes; Excel allows 255 characters
)

func (b *book) readFormats(name string) error {
	var ids []string
	custom := map[string]format{}
	err := b.scan(name, visitors{
		{"numFmts", "numFmt"}: func(e element) { custom[e.attr("numFmtId")] = parseFormat(e.attr("formatCode")) },
		{"cellXfs", "xf"}:     func(e element) { ids = append(ids, e.attr("numFmtId")) },
	})
	for _, id := range ids {
		f, ok := custom[id]
		if n, _ := strconv.Atoi(id); !ok { // built in; 27 to 36 and 50 to 58 are East Asian, 71 to 81 Thai
			f.isDate = 14 <= n && n <= 22 || 27 <= n && n <= 36 || 45 <= n && n <= 47 || 50 <= n && n <= 58 || 71 <= n && n <= 81
			f.isDuration = n == 46 || n == 79
		}
		b.formats = append(b.formats, f)
	}
	return err
}

func (b *book) formatOf(style string) (_ format, ok bool) {
	i, err := strconv.ParseUint(cmp.Or(style, "0"), 10, 64)
	if i < uint64(len(b.formats)) {
		return b.formats[i], err == nil
	}
	return format{}, err == nil && i == 0 // a workbook need not have styles
}

var (
	formatToken = regexp.MustCompile(`(?is)"[^"]*"|\[[^]]*]|[\\_*].|general|.`)
	elapsed     = regexp.MustCompile(`(?i)^\[(h+|m+|s+)]$`)
)

// parseFormat reads the first section of a format code, which is that of positive numbers.
func parseFormat(code string) (f format) {
	isMask := true
	for _, token := range formatToken.FindAllString(code[:min(len(code), codeMax)], -1) {
		if token == ";" {
			break
		}
		switch {
		case elapsed.MatchString(token):
			f.isDuration = true
		case len(token) == 1 && strings.Contains("ymdhsYMDHS", token):
			f.isDate = true
		case token == "0":
			f.mask += digitMark
		case token[0] == '"':
			f.mask += strings.Trim(token, `"`)
		case token[0] == '\\':
			f.mask += token[1:]
		case strings.Contains("+-() ", token):
			f.mask += token
		case token[0] == '_', token[0] == '*', token == "#" && f.mask == "": // padding
		case token[0] == '[' && !strings.ContainsAny(token, "<=>"): // a colour or a language
		default:
			isMask = false
		}
	}
	if !isMask || !strings.Contains(f.mask, digitMark) {
		f.mask = ""
	}
	return f
}

const (
	millisPerDay = 24 * 60 * 60 * 1000

	// The numbers of the first days of these years, as counted from 1900.
	day1904  = 1462
	day1970  = 25569
	day10000 = 2958466
)

func (f format) text(number float64, from1904 bool) string {
	day := number
	if from1904 {
		day += day1904
	} else if day < 60 { // the 29th of February 1900 is counted, though there was none
		day++
	}
	switch {
	case math.Abs(number) >= 1e15:
		return strconv.FormatFloat(number, 'E', 14, 64)
	case f.isDuration:
		number = math.Round(number*millisPerDay) / 1000
	case f.isDate && number >= 0 && day < day10000:
		at := time.UnixMilli(int64(math.Round((day - day1970) * millisPerDay))).UTC()
		if number < 1 {
			return at.Format("15:04:05.999")
		}
		return at.Format("2006-01-02 15:04:05.999")
	case number != math.Trunc(number): // digits beyond the 15th are the noise of binary fractions
		number, _ = strconv.ParseFloat(strconv.FormatFloat(number, 'E', 14, 64), 64)
	}
	digits := strconv.FormatFloat(number, 'f', -1, 64)
	if f.mask == "" || f.isDate || f.isDuration || strings.ContainsAny(digits, "-.") {
		return digits
	}
	return fill(f.mask, digits)
}

// fill puts digits into a mask from the right. Its first place takes those that are left over.
func fill(mask, digits string) string {
	filled, first := []byte(mask), strings.Index(mask, digitMark)
	for i := len(mask) - 1; i >= first; i-- {
		if mask[i] == digitMark[0] {
			digits = cmp.Or(digits, "0")
			filled[i], digits = digits[len(digits)-1], digits[:len(digits)-1]
		}
	}
	return mask[:first] + digits + string(filled[first:])
}
