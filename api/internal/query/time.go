package query

import (
	"bytes"
	"errors"
	"time"

	"headcount/api/internal/decode"
	"headcount/internal/record"
	"headcount/internal/timeparse"
)

// justPassed is for how many seconds an instant that has passed still means now: the client's clock
// differs, and its request took a while.
const justPassed = 5

// IsPast reports whether an instant is too long ago to mean now.
func IsPast(at, now int64) bool { return at < now-justPassed }

// rounding says which whole second stands for an instant with a fraction. Nothing
// changes within a second, so rounding the right way is exact.
type rounding bool

const (
	roundDown rounding = false // what is counted at it, and the end of a range
	roundUp   rounding = true  // the beginning of a range
)

// parseInstant reads the value of a parameter that is an instant.
func parseInstant(name string, raw []byte, r rounding) (seconds int64, reason string) {
	text := unescaped(plusAsMeant(raw))
	at, err := timeparse.Parser{}.Parse(string(text))
	if errors.Is(err, timeparse.ErrLength) { // as the bound of a range, 1970 does no harm
		if n, rest, ok := decode.CutNumber(text, timeparse.Earliest); ok && len(rest) == 0 {
			return int64(n), ""
		}
	}
	switch {
	case err != nil:
		return 0, name + " " + err.Error()
	case r == roundUp:
		return min(timeparse.RoundUp(at), timeparse.Max), ""
	default:
		return at.Unix(), ""
	}
}

// plusAsMeant decodes the plus signs of an instant in a query. They become spaces, as URL encoders mean them, except for the sign
// of a UTC offset, which people type unescaped.
func plusAsMeant(raw []byte) []byte {
	text := bytes.Clone(raw)
	for i, b := range text {
		if b == '+' && (i == len(time.DateOnly) || i+1 == len(text) || text[i+1] < '0' || text[i+1] > '9') {
			text[i] = ' '
		}
	}
	return text
}

// parseLength reads the value of a parameter that is a length of time.
func parseLength(name string, raw []byte) (seconds int64, reason string) {
	seconds, ok := timeparse.ParseLength(string(unescaped(raw)))
	if !ok {
		return 0, name + " must be a length of time from one second up, such as 1d, 12h, 1h30m or 90 (seconds)"
	}
	return seconds, ""
}

func parseSuppress(raw []byte) (seconds int64, reason string) {
	if string(raw) == record.NeverText {
		return record.Forever, ""
	}
	if seconds, reason = parseLength("suppress", raw); reason != "" {
		reason += ", or never for a suppression that never ends"
	}
	return seconds, reason
}
