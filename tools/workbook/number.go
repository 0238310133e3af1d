package workbook

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	millisPerDay = 24 * 60 * 60 * 1000

	// The numbers of the first days of these years, as counted from 1900.
	day1904  = 1462
	day1970  = 25569
	day10000 = 2958466
)

// number returns the cell of a number.
func (s section) number(number float64, from1904 bool) Cell {
	day := number
	if from1904 {
		day += day1904
	} else if day < 60 { // the 29th of February 1900 is counted, though there was none
		day++
	}
	switch {
	case math.Abs(number) >= 1e15:
		return Cell{Text: strconv.FormatFloat(number, 'E', 14, 64)}
	case s.kind == Duration:
		return s.duration(math.Round(number*millisPerDay) / 1000)
	case s.kind == Time && number >= 0 && day < day10000:
		at := time.UnixMilli(int64(math.Round((day - day1970) * millisPerDay))).UTC()
		if number < 1 {
			return s.time(at.Format("15:04:05.999"), at.Round(time.Second).Format(time.TimeOnly))
		}
		return s.time(at.Format("2006-01-02 15:04:05.999"), at.Round(time.Second).Format(time.DateTime))
	}
	value := digitsOf(number)
	switch {
	case s.kind == Scientific:
		_, decimals, _ := strings.Cut(s.mask, point)
		return Cell{Text: value, Alias: strconv.FormatFloat(number, 'E', len(placesIn(decimals)), 64), Kind: Scientific}
	case s.kind == Fraction && strings.Contains(value, "."):
		return Cell{Text: value, Kind: Fraction}
	case s.kind != Plain || s.mask == general:
		return Cell{Text: value}
	}
	switch shown := s.show(number); {
	case shown == "" && number == 0: // what a formula gives for an empty cell
		return Cell{Alias: "0"}
	case shown == "": // it is there all the same
		return Cell{Text: value}
	case strings.Trim(s.mask, places+point) == "":
		return Cell{Text: s.pad(value), Alias: shown}
	default:
		return Cell{Text: shown, Alias: value}
	}
}

// time returns the cell of a day and a time, or of one of them. Its alias is what the format shows of the rounded text.
func (s section) time(text, rounded string) Cell {
	c := Cell{Text: text, Alias: rounded, Kind: Time, InWords: s.kind == Time && s.numerals == ""}
	if day, clock, both := strings.Cut(rounded, " "); both && !strings.Contains(s.numerals, "h") {
		c.Alias = day
	} else if both && !strings.ContainsAny(s.numerals, "yd") {
		c.Alias = clock
	}
	return c
}

func (s section) duration(seconds float64) Cell {
	c := Cell{Text: digitsOf(seconds), Kind: Duration}
	if s.numerals == "" { // it is shown as one number
		c.Alias = digitsOf(math.Trunc(seconds / s.unit))
	}
	return c
}

// digitsOf leaves out the digits beyond the 15th, which are the noise of binary fractions.
func digitsOf(number float64) string {
	return strconv.FormatFloat(withoutNoise(number), 'f', -1, 64)
}

func withoutNoise(number float64) float64 {
	if number != math.Trunc(number) {
		number, _ = strconv.ParseFloat(strconv.FormatFloat(number, 'E', 14, 64), 64)
	}
	return number
}

// pad gives a number the zeros of a mask without text. It loses no digit, and a whole number stays one.
func (s section) pad(value string) string {
	digits := strings.TrimPrefix(value, "-")
	whole, decimals, _ := strings.Cut(digits, ".")
	before, behind, _ := strings.Cut(s.mask, point)
	padded := value[:len(value)-len(digits)] + cmp.Or(strings.TrimSpace(fill(before, whole, false)), whole)
	if decimals == "" {
		return padded
	}
	return padded + "." + decimals + strings.Repeat("0", max(strings.Count(behind, zeroPlace)-len(decimals), 0))
}

// show writes a number as a spreadsheet does in English, without the spaces around it.
func (s section) show(number float64) string {
	before, behind, hasPoint := strings.Cut(s.mask, point)
	decimals := len(placesIn(behind))
	scaled := math.Round(withoutNoise(math.Abs(number) * math.Pow10(s.power+decimals)))
	if math.IsInf(scaled, 0) || math.IsNaN(scaled) {
		return ""
	}
	digits := strconv.FormatFloat(scaled, 'f', -1, 64)
	digits = strings.Repeat("0", max(decimals-len(digits), 0)) + digits
	whole, fraction := strings.TrimLeft(digits[:len(digits)-decimals], "0"), strings.TrimRight(digits[len(digits)-decimals:], "0")
	if hasPoint && !strings.ContainsAny(before, places+general) {
		before += emptyPlace
	}
	shown := []byte(fill(before, whole, s.grouped))
	if hasPoint {
		shown = append(shown, '.')
	}
	for _, c := range []byte(behind) {
		if isPlace(c) && fraction != "" {
			shown, fraction = append(shown, fraction[0]), fraction[1:]
		} else {
			shown = append(shown, unfilled(c)...)
		}
	}
	text := strings.TrimSpace(strings.ReplaceAll(string(shown), general, digitsOf(math.Abs(number))))
	if number < 0 && !s.isForNegatives() && (scaled > 0 || strings.Contains(s.mask, general)) && text != "" {
		return "-" + text
	}
	return text
}

// isForNegatives reports whether a section is meant for such numbers, and so has a sign of its own.
func (s section) isForNegatives() bool {
	return s.relation == "<" && s.bound <= 0 || (s.relation == "<=" || s.relation == "=") && s.bound < 0
}

// fill puts digits into a mask from the right. Its first place takes those that are left over.
func fill(mask, digits string, grouped bool) string {
	var filled []byte // backwards
	first, count := strings.IndexAny(mask, places), 0
	for i := len(mask) - 1; i >= 0; i-- {
		if digits == "" && mask[i] == zeroPlace[0] {
			digits = "0"
		}
		if digits == "" || !isPlace(mask[i]) {
			filled = append(filled, unfilled(mask[i])...)
			continue
		}
		for more := true; more; more = i == first && digits != "" {
			if count++; grouped && count > 1 && count%3 == 1 {
				filled = append(filled, ',')
			}
			filled, digits = append(filled, digits[len(digits)-1]), digits[:len(digits)-1]
		}
	}
	slices.Reverse(filled)
	return string(filled)
}

func isPlace(c byte) bool { return c <= spacePlace[0] }

func placesIn(mask string) []byte {
	return slices.DeleteFunc([]byte(mask), func(c byte) bool { return !isPlace(c) })
}

// unfilled returns what a byte of a mask shows if there is no digit for it.
func unfilled(c byte) string {
	if isPlace(c) {
		return [...]string{"0", "", " "}[c]
	}
	return string([]byte{c})
}
