package timeparse

import (
	"errors"
	"strconv"
	"time"
)

// example is what a refusal without a better idea asks for.
const example = "Unix seconds such as 1830000000, or 2027-12-28T13:20:00Z"

// The refusals for which a caller may have a remedy of its own.
var (
	ErrLength   = errors.New("a length of time")      // in place of an instant
	ErrNoOffset = errors.New("no offset")             // and no [Parser.Zone]
	ErrOrder    = errors.New("day or month first")    // and no [Parser.Order]
	ErrUnit     = errors.New("too large for seconds") // a number
	ErrLate     = errors.New("after the year 9999")   // a date
)

// refusal is an error about a value, in words that go on after the value's name.
type refusal struct {
	kind error // one of the errors above, or nil
	text string
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.kind }

// shownMax bounds the part of a value that a refusal repeats, in bytes.
const shownMax = 40

func refuse(kind error, value, reason string) error {
	if !isDigits(value) || len(value) > shownMax {
		value = strconv.Quote(value[:min(len(value), shownMax)])
	}
	return &refusal{kind, value + " " + reason}
}

// tooSmall refuses a number that is before [Earliest] as Unix seconds.
func tooSmall(value string, seconds int64) error {
	shown := time.Unix(seconds, 0).UTC().Format(time.RFC3339)
	return refuse(ErrLength, value, "is "+shown+" as Unix seconds: write the instant, such as 1830000000 or 2027-12-28T13:20:00Z")
}
