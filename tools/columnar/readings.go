package columnar

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"

	"headcount/internal/timeparse"
)

const (
	daySeconds     = 24 * 60 * 60
	julianDayEpoch = 2_440_588 // 1970-01-01
	decimalMax     = 76        // digits, and bytes
)

// signed reads a number of 4 or 8 bytes.
func signed(b []byte) int64 {
	if len(b) == 4 {
		return int64(int32(binary.LittleEndian.Uint32(b)))
	}
	return int64(binary.LittleEndian.Uint64(b))
}

func unsigned(b []byte) uint64 { return uint64(signed(b)) & (1<<(8*len(b)) - 1) }

func bytesText(b []byte) (string, error) { return string(b), nil }

func truthText(b []byte) (string, error) { return strconv.FormatBool(b[0] != 0), nil }

func uuidText(b []byte) (string, error) {
	text := make([]byte, 0, 37)
	for _, group := range [...][]byte{b[:4], b[4:6], b[6:8], b[8:10], b[10:]} {
		text = append(hex.AppendEncode(text, group), '-')
	}
	return string(text[:36]), nil
}

// integers reads integers of a type with the given bits. It refuses a value with more bits: some readers cut it, and some do not.
func integers(bits int, isSigned bool) reading {
	return reading{text: func(b []byte) (string, error) {
		if n := signed(b); isSigned && n>>uint(bits-1) == n>>63 {
			return strconv.FormatInt(n, 10), nil
		} else if n := unsigned(b); !isSigned && n>>uint(bits) == 0 {
			return strconv.FormatUint(n, 10), nil
		}
		return "", fmt.Errorf("%d is outside the range of its type of %d bits", signed(b), bits)
	}}
}

func floatText(b []byte) (string, error) {
	f := math.Float64frombits(unsigned(b))
	if len(b) == 4 {
		f = float64(math.Float32frombits(uint32(unsigned(b))))
	}
	text := strconv.FormatFloat(f, 'f', -1, 64)
	if strings.Trim(text, "-0123456789") == "" {
		text += ".0"
	}
	return text, nil
}

// decimals reads decimal numbers, as which Snowflake and Oracle export every integer.
func decimals(scale int, inIntegers bool) reading {
	if scale == 0 && inIntegers {
		return integers(64, true)
	}
	divisor := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)
	var number big.Int
	return reading{text: func(b []byte) (string, error) {
		if inIntegers {
			number.SetInt64(signed(b))
		} else if len(b) == 0 || len(b) > decimalMax {
			return "", fmt.Errorf("a decimal has %d bytes", len(b))
		} else if number.SetBytes(b); b[0] >= 0x80 { // two's complement, the highest byte first
			number.Sub(&number, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
		}
		if scale == 0 {
			return number.String(), nil
		}
		return new(big.Rat).SetFrac(&number, divisor).FloatString(scale), nil
	}}
}

func dateText(b []byte) (string, error) {
	if signed(b) == math.MaxInt32 { // DuckDB's infinity
		return "9999-12-31", nil
	}
	return time.Unix(min(signed(b)*daySeconds, secondsMax), 0).UTC().Format(time.DateOnly), nil
}

// roundUp returns the seconds that n units take.
func roundUp(n, perSecond int64) int64 {
	if n%perSecond > 0 {
		return n/perSecond + 1
	}
	return n / perSecond
}

// secondsMax bounds instants. It is well after the year 9999, so that a wrong one is not taken for the end of that year,
// which means never.
const secondsMax = 2 * timeparse.Max

// timestamps reads the largest number, which is DuckDB's infinity, as the end of the year 9999.
func timestamps(unit time.Duration, isUTC bool) reading {
	kind, perSecond := WallClock, int64(time.Second/unit)
	if isUTC {
		kind = Instant
	}
	return reading{kind: kind, time: func(b []byte) (int64, int64) {
		if signed(b) == math.MaxInt64 {
			return timeparse.Max, 0
		}
		seconds := roundUp(signed(b), perSecond)
		return max(-timeparse.Max, min(seconds, secondsMax)), (signed(b) - seconds*perSecond) * int64(unit)
	}}
}

// int96Time reads the timestamp of Spark and Hive: nanoseconds of the day in UTC, and the Julian day.
func int96Time(b []byte) (seconds, nanoseconds int64) {
	seconds = roundUp(signed(b[:8]), 1e9)
	return min((signed(b[8:])-julianDayEpoch)*daySeconds+seconds, secondsMax), signed(b[:8]) - seconds*1e9
}

func durations(unit time.Duration) reading {
	return reading{kind: Duration, text: func(b []byte) (string, error) {
		return strconv.FormatInt(roundUp(signed(b), int64(time.Second/unit)), 10), nil
	}}
}

// intervalText reads months, days and milliseconds.
func intervalText(b []byte) (string, error) {
	if months := signed(b[:4]); months == 1 {
		return "1 month", nil
	} else if months != 0 {
		return fmt.Sprint(months, " months"), nil
	}
	return strconv.FormatInt(signed(b[4:8])*daySeconds+roundUp(int64(unsigned(b[8:])), 1e3), 10), nil
}
