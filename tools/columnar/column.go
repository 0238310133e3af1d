package columnar

import (
	"fmt"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/format"
)

// Kind is the type of a column's values.
type Kind int

// The kinds.
const (
	Other     Kind = iota // exact numbers, truth values, and dates like 2027-12-28
	Text                  // strings and UUIDs
	Binary                // any bytes, which is also how Hive and Impala write strings
	JSON                  // as it is written
	Float                 // always with a fraction, like 17.0
	Duration              // seconds, rounded up; or like "2 months", which have no fixed length
	Instant               // Unix seconds, rounded up
	WallClock             // likewise, for what a clock shows in a zone that the file does not name, as if that were UTC
)

// IsTime reports whether the values are in [Cell.Times].
func (k Kind) IsTime() bool { return k == Instant || k == WallClock }

// column is a column of values or of lists of values.
type column struct {
	name string
	leaf *parquet.Column
	reading
}

// reading gives the bytes of a value their meaning. It has one of the functions, or none for a type that is not read.
type reading struct {
	kind Kind
	text func([]byte) (string, error)
	time func([]byte) (seconds, nanoseconds int64) // see [Cell.Nanoseconds]
}

func (f *File) newColumn(top *parquet.Column) (c column, err error) {
	c.name = top.Name()
	all := leaves(top)
	if len(all) != 1 || all[0].MaxRepetitionLevel() != min(all[0].Depth()-1, 1) && !(top.Leaf() && top.Repeated()) {
		return c, fmt.Errorf("the column %q is a struct, a map or a list of nested values: select the field that you need when you write the file", c.name)
	}
	c.leaf = all[0]
	t := c.leaf.Type()
	c.reading = readingOf(t)
	typeName := t.String()
	switch logical := logicalType(t).(type) {
	case *format.JsonType:
		if c.leaf.MaxRepetitionLevel() > 0 {
			c.reading, typeName = reading{}, "list of JSON"
		}
	case *format.TimeType:
		if logical.Unit.Value != nil && f.timedeltas()[c.name] {
			c.reading = durations(logical.Unit.Value.Duration())
		}
	case nil, *format.IntType:
		if t.Kind() != parquet.Int96 && c.kind != Duration && changesMeaning(f.elements[c.leaf.Index()]) {
			return c, damaged(fmt.Errorf("the column %q is of a type that cannot be stored as %s", c.name, t.Kind()))
		}
		if t.Kind() == parquet.Int32 || t.Kind() == parquet.Int64 {
			times, err := f.arrowTimes()
			if err != nil {
				return c, err
			} else if r, ok := times[c.name]; ok {
				c.reading, typeName = r, "TIME"
			}
		}
	}
	if c.text == nil && c.time == nil {
		return c, fmt.Errorf("the column %q is of the type %s, which is not read: write it as a string, a number or a timestamp", c.name, typeName)
	}
	return c, nil
}

// changesMeaning reports whether the schema says that values are more than the numbers or bytes that are stored.
// parquet-go drops such a type where it does not fit the stored one.
func changesMeaning(e *format.SchemaElement) bool {
	switch e.LogicalType.Value.(type) {
	case *format.DecimalType, *format.DateType, *format.TimeType, *format.TimestampType, *format.UUIDType, *format.Float16Type:
		return true
	}
	older := e.ConvertedType.V
	return e.ConvertedType.Valid && (older >= deprecated.Decimal && older <= deprecated.TimestampMicros || older == deprecated.Interval)
}

func logicalType(t parquet.Type) any {
	if logical := t.LogicalType(); logical != nil {
		return logical.Value
	}
	return nil
}

func readingOf(t parquet.Type) reading {
	switch logical := logicalType(t).(type) {
	case *format.StringType, *format.EnumType, *format.NullType:
		return reading{kind: Text, text: bytesText}
	case *format.JsonType:
		return reading{kind: JSON, text: bytesText}
	case *format.UUIDType:
		return reading{kind: Text, text: uuidText}
	case *format.DateType:
		return reading{text: dateText}
	case *format.IntType:
		return integers(int(logical.BitWidth), logical.IsSigned)
	case *format.TimestampType:
		if logical.Unit.Value != nil {
			return timestamps(logical.Unit.Value.Duration(), logical.IsAdjustedToUTC)
		}
	case *format.DecimalType:
		if logical.Scale >= 0 && logical.Scale <= decimalMax {
			return decimals(int(logical.Scale), t.Kind() == parquet.Int32 || t.Kind() == parquet.Int64)
		}
	case nil:
		return plainReading(t)
	}
	return reading{}
}

// plainReading is for a column without a logical type.
func plainReading(t parquet.Type) reading {
	switch t.Kind() {
	case parquet.Boolean:
		return reading{text: truthText}
	case parquet.Int32, parquet.Int64:
		return integers(bitsOf(t), true)
	case parquet.Int96:
		return reading{kind: Instant, time: int96Time}
	case parquet.Float, parquet.Double:
		return reading{kind: Float, text: floatText}
	}
	if older := t.ConvertedType(); older != nil && *older == deprecated.Interval {
		return reading{kind: Duration, text: intervalText}
	}
	return reading{kind: Binary, text: bytesText}
}
