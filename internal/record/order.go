package record

import (
	"bytes"
	"math"
	"time"

	"headcount/internal/timeparse"
)

// DefaultOrderWindow is for how long order values are remembered unless write.order_window says otherwise.
const DefaultOrderWindow = 10 * time.Minute

// The reasons for which an order value is refused.
const (
	ReasonOrder = "must be a whole number from 0 to 2^63-1, Unix seconds with a fraction, " +
		"or a time with an offset such as 2027-12-28T13:20:00.25Z"
	ReasonOrderFraction = "is too large to have a fraction: give a whole number, or seconds"
)

// fractionsBelow is the first number without a fraction. As Unix seconds it is in the year 2242.
const fractionsBelow = 1 << 33

// OrderValue parses the text of an order value. The results sort in the same order as the numbers, and a time counts as its
// Unix seconds, so a fraction of zero may be omitted. OrderValue does not allocate for a number.
func OrderValue(text []byte) (value uint64, reason string) {
	whole, fraction, _ := bytes.Cut(text, []byte("."))
	n, isNumber := digits(whole)
	var nanoseconds uint64
	for i, unit := 0, uint64(1e8); i < len(fraction) && isNumber; i, unit = i+1, unit/10 {
		nanoseconds, isNumber = nanoseconds+uint64(fraction[i]-'0')*unit, fraction[i]-'0' <= 9
	}
	if !isNumber {
		at, err := timeparse.Parser{}.Parse(string(text))
		if err != nil || !bytes.ContainsRune(text, ':') { // Parse also takes rounded numbers
			return 0, ReasonOrder
		}
		n, nanoseconds = uint64(at.Unix()), uint64(at.Nanosecond())
	}
	switch {
	case n < fractionsBelow:
		return n*1e9 + nanoseconds, ""
	case nanoseconds > 0:
		return 0, ReasonOrderFraction
	}
	return 1<<63 + n, ""
}

// digits reads a whole number that fits an int64.
func digits(text []byte) (n uint64, ok bool) {
	for _, c := range text {
		if c-'0' > 9 || n > math.MaxInt64/10 {
			return 0, false
		}
		n = 10*n + uint64(c-'0')
	}
	return n, len(text) > 0 && n <= math.MaxInt64
}
