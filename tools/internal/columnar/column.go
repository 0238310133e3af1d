package columnar

import (
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/format"

	"headcount/internal/instant"
)

const (
	daySeconds     = 24 * 60 * 60
	julianDayEpoch = 2_440_588 // 1970-01-01
	decimalMax     = 76        // digits, and bytes
)

// column is a column of values or of lists of values, and how to write them as text.
type column struct {
	name string
	leaf *parquet.Column
	text func(parquet.Value) string
}

func newColumn(top *parquet.Column) (c column, err error) {
	c.name = top.Name()
	all := leaves(top)
	if len(all) != 1 || all[0].MaxRepetitionLevel() != min(all[0].Depth()-1, 1) && !(top.Leaf() && top.Repeated()) {
		return c, fmt.Errorf("the column %q is a struct, a map or a list of such: select the field that is meant when you write the file", c.name)
	}
	c.leaf = all[0]
	if c.text = textOf(c.leaf.Type()); c.text == nil {
		return c, fmt.Errorf("the column %q is of the type %s, which is not read: write it as a string, a number or a timestamp", c.name, c.leaf.Type())
	}
	return c, nil
}

// Kind is what the values of a column are.
type Kind int

// The kinds.
const (
	Other Kind = iota // numbers, truth values, and dates like 2027-12-28
	Text
	Instant   // Unix seconds, rounded up
	WallClock // likewise, for what a clock shows in a zone that the file does not name, as if that were UTC
)

func (c column) kind() Kind {
	switch logical := logicalType(c.leaf.Type()).(type) {
	case *format.TimestampType:
		if logical.IsAdjustedToUTC {
			return Instant
		}
		return WallClock
	case *format.DecimalType:
		return Other
	}
	switch c.leaf.Type().Kind() {
	case parquet.Int96:
		return Instant
	case parquet.ByteArray, parquet.FixedLenByteArray:
		return Text
	}
	return Other
}

func logicalType(t parquet.Type) any {
	if logical := t.LogicalType(); logical != nil {
		return logical.Value
	}
	return nil
}

// textOf returns nil for a type that has no text.
func textOf(t parquet.Type) func(parquet.Value) string {
	switch logical := logicalType(t).(type) {
	case *format.DateType:
		return func(v parquet.Value) string {
			return time.Unix(min(int64(v.Int32())*daySeconds, instant.Max), 0).UTC().Format(time.DateOnly)
		}
	case *format.TimestampType:
		return timestampText(logical)
	case *format.DecimalType:
		if logical.Scale < 0 || logical.Scale > decimalMax {
			return nil
		}
		return func(v parquet.Value) string { return decimalText(v, int(logical.Scale)) }
	case *format.UUIDType:
		return func(v parquet.Value) string {
			b := v.ByteArray()
			return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
		}
	case *format.IntType:
		if !logical.IsSigned && t.Kind() == parquet.Int32 {
			return func(v parquet.Value) string { return strconv.FormatUint(uint64(v.Uint32()), 10) }
		} else if !logical.IsSigned {
			return func(v parquet.Value) string { return strconv.FormatUint(v.Uint64(), 10) }
		}
	case nil, *format.StringType, *format.EnumType, *format.NullType:
	default:
		return nil
	}
	return plainText
}

// plainText writes a value by its physical type.
func plainText(v parquet.Value) string {
	switch v.Kind() {
	case parquet.Boolean:
		return strconv.FormatBool(v.Boolean())
	case parquet.Int32:
		return strconv.Itoa(int(v.Int32()))
	case parquet.Int64:
		return strconv.FormatInt(v.Int64(), 10)
	case parquet.Int96: // the timestamp of Spark and Hive: nanoseconds of the day in UTC, and the Julian day
		words := v.Int96()
		return timeText((int64(int32(words[2]))-julianDayEpoch)*daySeconds, int64(words[1])<<32|int64(words[0]))
	case parquet.Float:
		return floatText(float64(v.Float()))
	case parquet.Double:
		return floatText(v.Double())
	}
	return string(v.ByteArray())
}

// floatText always writes a fraction, by which a reader can tell an ID that may have been rounded.
func floatText(f float64) string {
	text := strconv.FormatFloat(f, 'f', -1, 64)
	if strings.Trim(text, "-0123456789") == "" {
		text += ".0"
	}
	return text
}

func timestampText(t *format.TimestampType) func(parquet.Value) string {
	var unit time.Duration
	switch t.Unit.Value.(type) {
	case *format.MilliSeconds:
		unit = time.Millisecond
	case *format.MicroSeconds:
		unit = time.Microsecond
	case *format.NanoSeconds:
		unit = time.Nanosecond
	default:
		return nil
	}
	perSecond := int64(time.Second / unit)
	return func(v parquet.Value) string {
		return timeText(v.Int64()/perSecond, v.Int64()%perSecond*int64(unit))
	}
}

// timeText writes what is later than the year 9999, such as DuckDB's infinity, as the end of that year.
func timeText(seconds, nanoseconds int64) string {
	return strconv.FormatInt(min(instant.RoundUp(time.Unix(seconds, nanoseconds)), instant.Max), 10)
}

// decimalText writes a decimal, which is how Snowflake and Oracle export every integer.
func decimalText(v parquet.Value, scale int) string {
	var number big.Int
	switch v.Kind() {
	case parquet.Int32:
		number.SetInt64(int64(v.Int32()))
	case parquet.Int64:
		number.SetInt64(v.Int64())
	default: // two's complement, the highest byte first
		b := v.ByteArray()
		if len(b) > decimalMax {
			return "NaN"
		}
		if number.SetBytes(b); len(b) > 0 && b[0] >= 0x80 {
			number.Sub(&number, new(big.Int).Lsh(big.NewInt(1), uint(8*len(b))))
		}
	}
	if scale == 0 {
		return number.String()
	}
	return new(big.Rat).SetFrac(&number, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(scale)), nil)).FloatString(scale)
}
