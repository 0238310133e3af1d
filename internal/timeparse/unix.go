package timeparse

import (
	"strconv"
	"strings"
	"time"
)

// parseUnix reads a decimal number of Unix seconds. found is false for a text that is no number.
func parseUnix(text string) (at time.Time, found bool, err error) {
	whole, fraction, _ := strings.Cut(text, ".")
	if !isDigits(whole) || (fraction != "" && !isDigits(fraction)) {
		return at, false, nil
	}
	seconds, err := strconv.ParseInt(whole, 10, 64)
	if err != nil {
		seconds = Max + 1 // as good as any that is too large
	}
	if err := checkUnix(text, whole, seconds); err != nil {
		return at, true, err
	}
	return time.Unix(seconds, int64(nanoseconds(fraction))).UTC(), true, nil
}

// checkUnix refuses a number that means something else. Zero does not: it stands for the beginning
// of a range.
func checkUnix(text, whole string, seconds int64) error {
	if seconds == 0 || seconds >= Earliest && len(whole) < len("202712281320") {
		return nil
	}
	if date, ok := compactDate(whole); ok {
		return refuse(nil, text, "is in the year "+strconv.Itoa(time.Unix(seconds, 0).UTC().Year())+" as Unix seconds: write "+date)
	}
	if seconds > Max {
		return refuse(ErrUnit, text, "is after the year 9999 as Unix seconds: write seconds, not milliseconds, such as 1830000000")
	}
	if seconds < Earliest {
		return tooSmall(text, seconds)
	}
	return nil
}

// compactDate returns the ISO 8601 text of a number that is a date without separators, with or
// without a time. As seconds, all of them are far from the present.
func compactDate(digits string) (iso string, ok bool) {
	for _, form := range [...]string{"20060102", "200601021504", "20060102150405"} {
		if at, err := time.Parse(form, digits); err == nil && at.Year() >= 1900 && at.Year() < 2200 {
			return at.Format(time.RFC3339), true
		}
	}
	return "", false
}

func isDigits(text string) bool {
	for i := range len(text) {
		if text[i] < '0' || text[i] > '9' {
			return false
		}
	}
	return text != ""
}
