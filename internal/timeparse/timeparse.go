// Package timeparse reads instants and lengths of time as people and programs write them, alike in
// queries, bodies and files.
//
//	1830000000, 1830000000.0                       Unix seconds
//	2027-12-28T13:20:00Z, 2027-12-28 13:20 +0200   ISO 8601 with an offset: Z, UTC, GMT, +02:00, +0200 or +02
//	2027-12-28T13:20:00, 2027-12-28                in [Parser.Zone], if the caller has one
//	28/12/2027 13:20                               in [Parser.Order], if the caller has one
//	28 Dec 2027 13:20, December 28, 2027 1:20 PM   the month by its English name, with an offset or in the zone
//
// What a careful reader could not tell for certain is refused: a length of time or a date without
// separators, which would be an instant in 1970, milliseconds, and a date that may begin with the day
// or the month.
package timeparse

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

const (
	// Max is the last second of the year 9999, the last that RFC 3339 can write.
	Max = 253402300799

	// Earliest is the beginning of the year 2000. No membership that anybody means ends before it,
	// and a number of seconds below it is a length of time or a date.
	Earliest = 946684800
)

// Parser reads instants. The zero Parser refuses ambiguous text, such as a time without an offset.
type Parser struct {
	Zone  *time.Location // of a text without an offset
	Order Order          // of a date whose year comes last
}

// Order says whether the day or the month comes first in a date such as 01/02/2027.
type Order uint8

// The orders.
const (
	Unclear Order = iota // such a date is refused
	DayFirst
	MonthFirst
)

// Parse reads an instant from 1970 to the year 9999. The text of its error is meant to follow the name of the field: it
// gives the value, and what to write instead. Callers that offer another remedy can append it to an [ErrLength],
// [ErrNoOffset], [ErrOrder], [ErrUnit] or [ErrLate].
func (p Parser) Parse(text string) (time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" {
		return time.Time{}, errors.New("is empty: write " + example)
	}
	at, err := p.parse(text)
	switch {
	case err != nil:
		return time.Time{}, err
	case at.Unix() < 0:
		return time.Time{}, refuse(nil, text, "is before 1970: write a later instant")
	case at.Unix() > Max:
		return time.Time{}, refuse(ErrLate, text, "is after the year 9999: write an earlier instant")
	}
	return at, nil
}

func (p Parser) parse(text string) (time.Time, error) {
	clock, offset, found := cutOffset(text)
	shown, ok := parseISO(clock)
	var err error
	if !ok {
		if at, found, err := parseUnix(text); found {
			return at, err
		}
		clock, offset, found = cutOffset(withMonthNumber(text))
		shown, err = p.parseClock(clock)
	}
	switch {
	case errors.Is(err, ErrOrder):
		return time.Time{}, refuse(ErrOrder, text, "may begin with the day or the month: write the year first, as in 2027-12-28")
	case err != nil:
		return time.Time{}, refuse(nil, text, "is not an instant: write "+example)
	case found:
		return shown.Add(-offset), nil
	case p.Zone == nil:
		return time.Time{}, refuse(ErrNoOffset, text, "has no offset from UTC: write "+shown.Format(time.RFC3339)+", or its offset in place of Z")
	}
	return In(shown, p.Zone), nil
}

// Expiry reads when a membership ends, in Unix seconds. A fraction is rounded up, so that it does not
// end too early.
func (p Parser) Expiry(text string) (int64, error) {
	at, err := p.Parse(text)
	if err != nil {
		return 0, err
	}
	seconds := RoundUp(at)
	if seconds < Earliest {
		return 0, refuse(nil, text, "is before the year 2000: give the time at which the membership ends")
	}
	return seconds, nil
}

// CheckExpiry refuses Unix seconds that cannot be the end of a membership. It allocates nothing for valid seconds.
func CheckExpiry(seconds int64) error {
	if seconds >= Earliest {
		return nil
	}
	text := strconv.FormatInt(seconds, 10)
	if err := checkUnix(text, text, seconds); err != nil {
		return err
	}
	return tooSmall(text, seconds)
}

// RoundUp returns the first whole second that is not before an instant.
func RoundUp(at time.Time) int64 { return at.Unix() + int64(min(at.Nanosecond(), 1)) }
