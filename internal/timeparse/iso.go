package timeparse

import "time"

// parseISO reads a date like 2027-12-28, alone or with a time like 13:20:00.25, as if it were in UTC. Most programs write
// that, and an import spends a quarter of its time on the general way. It accepts nothing that the general way refuses.
func parseISO(text string) (shown time.Time, ok bool) {
	if len(text) < len(time.DateOnly) || text[4] != '-' || text[7] != '-' {
		return shown, false
	}
	clock := " 00:00:00"
	if len(text) > len(time.DateOnly) {
		clock = text[len(time.DateOnly):]
	}
	if len(clock) < len(" 13:20:00") || clock[0] != 'T' && clock[0] != ' ' || clock[3] != ':' || clock[6] != ':' {
		return shown, false
	}
	century, year, month, day := twoDigits(text), twoDigits(text[2:]), twoDigits(text[5:]), twoDigits(text[8:])
	hour, minute, second, nanosecond := twoDigits(clock[1:]), twoDigits(clock[4:]), twoDigits(clock[7:]), 0
	if fraction := clock[len(" 13:20:00"):]; fraction != "" {
		if fraction[0] != '.' || !isDigits(fraction[1:]) {
			return shown, false
		}
		nanosecond = nanoseconds(fraction[1:])
	}
	shown = time.Date(100*century+year, time.Month(month), day, hour, minute, second, nanosecond, time.UTC)
	return shown, max(century, year) < 100 && min(month, day) > 0 && month <= 12 && hour < 24 && max(minute, second) < 60 &&
		(day <= 28 || shown.Day() == day)
}

// twoDigits returns 100 if a text begins with anything else.
func twoDigits(text string) int {
	if tens, ones := text[0]-'0', text[1]-'0'; tens <= 9 && ones <= 9 {
		return int(10*tens + ones)
	}
	return 100
}

// nanoseconds reads the digits behind a decimal point.
func nanoseconds(digits string) (n int) {
	for i, unit := 0, int(time.Second/10); i < len(digits); i, unit = i+1, unit/10 {
		n += int(digits[i]-'0') * unit
	}
	return n
}
