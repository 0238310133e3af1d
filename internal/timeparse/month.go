package timeparse

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The parts of a date with the name of its month. A year has four digits: 01-FEB-03 may begin with the day or the year.
const (
	weekdayPart = `(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? +)?`
	dayPart     = `(?P<day>\d{1,2})(?:st|nd|rd|th)?`
	monthPart   = `(?P<month>[a-z]{3,9})\.?`
	yearPart    = `(?P<year>\d{4})`
	clockPart   = `(?:,? +(?:at +)?(?P<clock>.+))?`
)

var namedDates = [...]*regexp.Regexp{
	regexp.MustCompile(`(?i)^` + weekdayPart + dayPart + `[ ./-]*` + monthPart + `[ ,/-]*` + yearPart + clockPart + `$`),
	regexp.MustCompile(`(?i)^` + weekdayPart + monthPart + `[ /-]*` + dayPart + `[ ,/-]+` + yearPart + clockPart + `$`),
	regexp.MustCompile(`(?i)^` + yearPart + `[ /-]` + monthPart + `[ /-]` + dayPart + clockPart + `$`),
	regexp.MustCompile(`(?i)^` + weekdayPart + monthPart + ` +` + dayPart + ` (?P<clock>.+) ` + yearPart + `$`), // of date(1) and Java
}

// withMonthNumber rewrites a date that names its month, and what follows it, in the order of ISO 8601. It returns any
// other text as it is.
func withMonthNumber(text string) string {
	if !strings.ContainsAny(text, "aeouAEOU") { // every month has one of these in its first three letters
		return text
	}
	for _, form := range namedDates {
		parts := form.FindStringSubmatch(text)
		if parts == nil {
			continue
		}
		part := func(name string) string { return parts[form.SubexpIndex(name)] }
		for month := time.January; month <= time.December; month++ {
			if strings.HasPrefix(strings.ToLower(month.String()), strings.ToLower(part("month"))) {
				day, _ := strconv.Atoi(part("day")) // digits only
				return strings.TrimSpace(fmt.Sprintf("%s-%02d-%02d %s", part("year"), month, day, part("clock")))
			}
		}
	}
	return text
}
