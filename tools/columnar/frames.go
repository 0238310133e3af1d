package columnar

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"
)

// Data frames have types that Parquet lacks. Their writers store these as another type, and note the true one under a
// key of the footer.

// timedeltas returns the columns that are lengths of time according to the key "pandas". fastparquet stores them as
// times of day in microseconds. Those in seconds and milliseconds are left out, since it fails to convert them.
func timedeltas(note string) map[string]bool {
	var frame struct{ Columns json.RawMessage }
	_ = json.Unmarshal([]byte(note), &frame) // without the note, a time of day is refused
	columns, found := json.NewDecoder(bytes.NewReader(frame.Columns)), map[string]bool{}
	for _, err := columns.Token(); err == nil && columns.More(); { // one by one, since there may be millions
		var c struct {
			Name string `json:"field_name"`
			Type string `json:"numpy_type"`
		}
		if err = columns.Decode(&c); c.Type == "timedelta64[ns]" || c.Type == "timedelta64[us]" {
			found[c.Name] = true
		}
	}
	return found
}

// The positions of fields and the numbers of types, from Message.fbs and Schema.fbs of Apache Arrow.
const (
	messageHeader                                      = 2
	schemaFields                                       = 1
	fieldName, fieldTypeNumber, fieldType, fieldNested = 0, 2, 3, 5
	typeUnit, typeZone                                 = 0, 1
	arrowTime, arrowTimestamp, arrowDuration           = 9, 10, 18
)

var errArrowSchema = damaged(errors.New("the file's ARROW:schema metadata, which says what its integer columns mean, cannot be read"))

// arrowTimes returns how to read the columns that are times according to the key "ARROW:schema", where they are stored
// as plain integers.
func arrowTimes(note string) (found map[string]reading, err error) {
	if note == "" {
		return nil, nil
	}
	defer func() {
		if recover() != nil {
			err = errArrowSchema
		}
	}()
	message, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(note, "="))
	if err != nil {
		return nil, errArrowSchema
	}
	if signed(message[:4]) == -1 { // a marker that early versions lack
		message = message[4:]
	}
	if size := signed(message[:4]); size > int64(len(message)/2) { // its length, which early arrow-rs left out
		message = message[4:]
	}
	b := flatBuffer(slices.Clip(message))
	fields := b.follow(b.field(b.follow(b.field(b.follow(0), messageHeader)), schemaFields))
	found, namesLeft := map[string]reading{}, len(b) // fields could all share one huge name
	for i := range b.number(fields) {
		field := b.follow(fields + 4 + 4*i)
		if r, ok := b.timeReading(field); ok {
			name := b.text(field, fieldName)
			if namesLeft -= len(name); namesLeft < 0 {
				return nil, errArrowSchema
			}
			found[string(name)] = r
		}
	}
	return found, nil
}

func (b flatBuffer) timeReading(field int) (_ reading, isTime bool) {
	if at := b.field(field, fieldNested); at >= 0 && b.number(b.follow(at)) == 1 { // the element of a list
		field = b.follow(b.follow(at) + 4)
	}
	unit := func(t int, byDefault time.Duration) time.Duration {
		if at := b.field(t, typeUnit); at >= 0 {
			return [...]time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond}[b.short(at)]
		}
		return byDefault
	}
	switch t := b.follow(b.field(field, fieldType)); b[b.field(field, fieldTypeNumber)] {
	case arrowDuration:
		return durations(unit(t, time.Millisecond)), true
	case arrowTimestamp:
		return timestamps(unit(t, time.Second), len(b.text(t, typeZone)) > 0), true
	case arrowTime:
		return reading{}, true
	}
	return reading{}, false
}

// flatBuffer is a message in the format FlatBuffers. Its methods take positions, and panic at one that is outside.
type flatBuffer []byte

func (b flatBuffer) short(at int) int  { return int(binary.LittleEndian.Uint16(b[at:])) }
func (b flatBuffer) number(at int) int { return int(binary.LittleEndian.Uint32(b[at:])) }
func (b flatBuffer) follow(at int) int { return at + b.number(at) }

// field returns where a field of a table is, -1 if it is left out.
func (b flatBuffer) field(table, position int) int {
	index, entry := table-int(int32(b.number(table))), 4+2*position
	if entry >= b.short(index) || b.short(index+entry) == 0 {
		return -1
	}
	return table + b.short(index+entry)
}

func (b flatBuffer) text(table, position int) []byte {
	if at := b.field(table, position); at >= 0 {
		return b[b.follow(at)+4:][:b.number(b.follow(at))]
	}
	return nil
}
