package timeparse

import (
	"strconv"
	"strings"
)

// units are the units of a length of time in seconds, in the order in which they may come.
var units = [...]struct {
	letter  string
	seconds int64
}{{"d", 24 * 60 * 60}, {"h", 60 * 60}, {"m", 60}, {"s", 1}}

// ParseLength reads a length of time from 1 to [Max] seconds: seconds, or whole numbers with units,
// the largest first and each once, such as 90, 30d or 1h30m.
func ParseLength(text string) (seconds int64, ok bool) {
	if isDigits(text) {
		text += "s"
	}
	for _, unit := range units {
		number, rest, found := strings.Cut(text, unit.letter)
		if !found {
			continue
		}
		n, err := strconv.ParseInt(number, 10, 64)
		if err != nil || !isDigits(number) || n > (Max-seconds)/unit.seconds {
			return 0, false
		}
		seconds, text = seconds+n*unit.seconds, rest
	}
	return seconds, text == "" && seconds > 0
}

// FormatLength writes a length of time in its largest unit, so that it reads back the same.
func FormatLength(seconds int64) string {
	for _, unit := range units {
		if seconds%unit.seconds == 0 {
			return strconv.FormatInt(seconds/unit.seconds, 10) + unit.letter
		}
	}
	return ""
}
