package timeparse

import (
	"strings"
	"time"
)

// cutOffset cuts the offset from UTC off the end of a text. found is false if there is none.
func cutOffset(text string) (clock string, offset time.Duration, found bool) {
	for _, zero := range [...]string{"Z", "z", "UTC", "GMT"} {
		if clock, found := strings.CutSuffix(text, zero); found {
			return strings.TrimSpace(clock), 0, true
		}
	}
	// A sign before the time of day belongs to the date.
	colon := strings.IndexByte(text, ':')
	sign := strings.LastIndexAny(text, "+-")
	if colon < 0 || sign < colon {
		return text, 0, false
	}
	for _, form := range [...]string{"-07:00", "-0700", "-07"} {
		if len(text)-sign != len(form) {
			continue
		}
		at, err := time.Parse(form, text[sign:])
		if _, seconds := at.Zone(); err == nil && seconds > -24*60*60 && seconds < 24*60*60 {
			return strings.TrimSpace(text[:sign]), time.Duration(seconds) * time.Second, true
		}
	}
	return text, 0, false
}

// parseClock reads a date, and a time of day if there is one, as if they were in UTC.
func (p Parser) parseClock(text string) (time.Time, error) {
	date, clock := text, "00:00:00"
	if i := strings.IndexAny(text, "Tt "); i >= 0 {
		date, clock = text[:i], strings.TrimSpace(text[i+1:])
	}
	clock, clockForm := completeClock(clock)
	date, form := hyphens.Replace(date), time.DateOnly
	if endsWithYear(date) {
		switch p.Order {
		case DayFirst:
			form = "2-1-2006"
		case MonthFirst:
			form = "1-2-2006"
		default:
			return time.Time{}, ErrOrder
		}
	}
	return time.Parse(form+" "+clockForm, date+" "+clock)
}

var hyphens = strings.NewReplacer("/", "-", ".", "-")

// completeClock gives a time of day its seconds, and returns the layout that reads it.
func completeClock(clock string) (complete, form string) {
	half, form := "", time.TimeOnly
	if n := len(clock) - len("PM"); n > 0 && (strings.EqualFold(clock[n:], "AM") || strings.EqualFold(clock[n:], "PM")) {
		clock, half, form = strings.TrimSpace(clock[:n]), strings.ToUpper(clock[n:]), "3:04:05PM"
	}
	if strings.Count(clock, ":") == 1 {
		clock += ":00"
	}
	return clock + half, form
}

// endsWithYear reports whether a date is like 28-12-2027.
func endsWithYear(date string) bool {
	parts := strings.Split(date, "-")
	return len(parts) == 3 && len(parts[2]) == 4 && isDigits(strings.Join(parts, ""))
}

// In returns the instant at which clocks in the zone show the date and time that shown has in UTC. If there are two such
// instants, because clocks were set back, it returns the later one. If there is none, because clocks were set forward, it
// uses the offset from before the change. PostgreSQL does the same.
func In(shown time.Time, zone *time.Location) time.Time {
	shows := func(at time.Time) bool {
		_, offset := at.Zone()
		return at.Add(time.Duration(offset) * time.Second).Equal(shown)
	}
	var found time.Time
	for _, near := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
		_, offset := shown.Add(near).In(zone).Zone()
		at := shown.Add(-time.Duration(offset) * time.Second).In(zone)
		if found.IsZero() || shows(at) && !shows(found) || shows(at) == shows(found) && at.After(found) {
			found = at
		}
	}
	return found
}
