package decode

import (
	"strconv"

	"headcount/api/internal/rejected"
	"headcount/internal/errcode"
	"headcount/internal/record"
)

// Fault says what is wrong with a JSON text, and where. The zero fault is none. It
// is a value, so that refusing a record costs memory only for a short copy of an unknown key, or for malformed JSON.
type Fault struct {
	field  string // the key it is about; "" for the text as a whole
	reason string // what to change; "" for no fault
	at     int    // offset in bytes

	isUnknownKey bool // field is the client's own text
	isSentence   bool // the reason stands by itself, and does not go on after the name of the field
}

// Found reports whether there is a fault.
func (f Fault) Found() bool { return f.reason != "" }

// Cause returns what a record with this fault is rejected for.
func (f Fault) Cause() rejected.Cause {
	if f.isUnknownKey {
		return rejected.Malformed
	}
	switch f.field {
	case record.KeyID:
		return rejected.ID
	case record.KeySegment, record.KeySegments, fieldTitle:
		return rejected.Segment
	case record.KeyExpiry, record.KeyLifetime:
		return rejected.Expiry
	case fieldOrder:
		return rejected.Order
	}
	return rejected.Malformed
}

// Code returns the code with which a record is rejected for this fault.
func (f Fault) Code() errcode.Code {
	switch f.reason {
	case record.ReasonExpiryFar, record.ReasonMilliseconds, record.ReasonLifetimeFar:
		return errcode.ExpiryTooFar
	}
	return f.Cause().Code()
}

// Text gives the fault in words; bytes are counted from 1.
func (f Fault) Text() string {
	text := make([]byte, 0, 128)
	if f.isUnknownKey {
		text = append(text, "unknown key "+Quote(f.field)+": "...)
	} else if f.field != "" {
		text = append(text, f.field...)
		if f.isSentence {
			text = append(text, ':')
		}
		text = append(text, ' ')
	}
	text = append(text, f.reason...)
	text = append(text, " (at byte "...)
	return string(append(strconv.AppendInt(text, int64(f.at)+1, 10), ')'))
}

// The reasons for which a JSON text is refused.
const (
	reasonNoBody      = "the body is empty: send one JSON object"
	reasonBOM         = "the text begins with a byte order mark: send UTF-8 without one"
	reasonObject      = "this is not a JSON object: send one in braces"
	reasonTrailing    = "there are bytes after the object: send one object, a JSON array, or one object on each line as application/x-ndjson (with curl, use --data-binary: -d removes the line ends)"
	reasonMalformed   = "the JSON is malformed: "
	reasonCut         = "the JSON ends too soon: close its strings, brackets and braces"
	reasonDeep        = "the element is nested deeper than 16 levels"
	reasonKey         = "a key in double quotes is expected here"
	reasonString      = "must be a string in double quotes"
	reasonSurrogate   = "there is half a surrogate pair: escape a character beyond U+FFFF as two halves"
	reasonUTF8        = "there is invalid UTF-8: send UTF-8"
	reasonSeconds     = "must be a number of seconds, or a string"
	reasonTruth       = "must be true or false"
	reasonNull        = "must not be null: leave the key out"
	reasonLeadingZero = "must not begin with a zero"
	reasonNegative    = "must not be negative"
	reasonRange       = "does not fit 64 bits: Unix seconds have 10 digits"
	reasonRepeated    = "is given twice: give it once"
	reasonMissing     = "is missing: add it"
)
