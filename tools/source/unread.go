package source

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"headcount/internal/record"
	"headcount/internal/shell"
	"headcount/internal/timeparse"
)

// took tells which columns are read. It returns a doubt if a list of segments is passed over for another column.
func (f *File) took(names []string, at layout) error {
	f.Notes.took(names, at)
	list := slices.IndexFunc(names, namesList)
	switch {
	case list < 0 || slices.Contains(at[:], list) || !isOpen(f.Columns, roleSegment) || f.IDsOnly:
	case at[roleSegment] >= 0:
		return fmt.Errorf("the columns %q and %q may both be the segment: name the right one with --columns ID,SEGMENT", names[at[roleSegment]], names[list])
	default:
		f.Notes.tell("%q is not read, because --segment or the name of a folder gives the segment %q", names[list], f.Segment)
	}
	return nil
}

// mayMissExpiry reports whether records get a default expiry, while one of their own may be in a column that is not recognized.
// Users who have expired would count then.
func (f *File) mayMissExpiry(at layout) bool {
	return f.needs(roleExpiry) && !f.endsByFolder && at[roleExpiry] < 0 && at[roleLifetime] < 0 && isOpen(f.Columns, roleExpiry)
}

// endKind is how a column that is not read may give the end of a membership.
type endKind int

const (
	endNever    endKind = iota
	endIfAhead          // by a time in the future: created_at and last_seen are no expiries
	endIfTime           // by any time
	endIfLength         // by a length of time
)

// The names, as [plainName] has them, of columns that suggest the end of a membership.
var (
	namesLifetime = regexp.MustCompile(`^(ttl|lifetime|expires?in|expires?after|validfor)(in)?(s|ms|secs|seconds|minutes|hours|days)?$`)
	namesEnd      = regexp.MustCompile(`expir|until|deadline|^(valid|active|date)?(to|till|thru|through)(date)?$|^(membership|subscription|trial)?end(s|ed)?(at|on|date|time)?$`)
)

func endByName(column string) endKind {
	switch name := plainName(column); {
	case markOf(column) != record.NoMark: // its times say no
		return endNever
	case namesLifetime.MatchString(name):
		return endIfLength
	case namesEnd.MatchString(name):
		return endIfTime
	}
	return endIfAhead
}

const (
	// aheadMin keeps the times of events from passing for the future, whatever their zone is.
	aheadMin = 48 * time.Hour
	// numbersAheadMax tells Unix times from phone numbers and keys of as many digits.
	numbersAheadMax = 2 * 365 * 24 * time.Hour

	// Reading a time takes as long as reading a record, so a long column with an ordinary name is sampled.
	timesLookedAll   = 10_000
	timesLookedEvery = 16
	wordsLookedMax   = 100 // values that are no times, before a column is taken to have none
)

// doubtUnread doubts a value that may be the expiry of its record. It stops watching a column that holds no times.
func (f *File) doubtUnread(r *rawRecord, c *sieveColumn, value string) {
	var isEnd bool
	switch c.end {
	case endIfLength:
		isEnd = lifetime(value) != 0
	case endIfTime:
		_, isEnd = f.timeOf(value)
	default:
		if c.times++; c.times > timesLookedAll && c.times%timesLookedEvery != 0 {
			return
		}
		at, isTime := f.timeOf(value)
		isEnd = isTime && time.Until(at) > aheadMin
		if isTime {
			break
		}
		// Words such as "never" stand among dates, but among other numbers some look like times by chance.
		if c.words++; c.words == wordsLookedMax || isDecimal(value) && value != "0" {
			c.end = endNever
		}
	}
	if isEnd {
		end := roleExpiry
		if c.end == endIfLength {
			end = roleLifetime
		}
		r.doubtFile("the column %.100q may be the expiry, and is not read: if it is, say --columns %s; if not, say --columns %s",
			c.name, f.columnsWith(end, c.name), f.columnsWith(roleExpiry, "-"))
	}
}

// columnsWith returns the value of --columns with one more name, quoted for a shell.
func (f *File) columnsWith(r role, name string) string {
	names := make([]string, max(len(f.Columns), int(r)+1))
	copy(names, f.Columns)
	names[r] = fmt.Sprintf("%.100s", name)
	return shell.Quote(strings.Join(names, ","))
}

// timeOf reads a value that may be a time, in seconds or milliseconds if it is a number. Of a date that may begin with the day
// or the month, it returns the earlier reading.
func (f *File) timeOf(value string) (at time.Time, isTime bool) {
	if !strings.ContainsAny(value, "0123456789") {
		return at, false
	}
	if number, err := strconv.ParseFloat(value, 64); err == nil {
		if number >= 1e12 {
			number /= 1000
		}
		isTime = number >= timeparse.Earliest && number < float64(time.Now().Add(numbersAheadMax).Unix())
		return time.Unix(int64(number), 0), isTime
	}
	parser := f.Instants
	for _, parser.Order = range [...]timeparse.Order{f.Instants.Order, timeparse.DayFirst, timeparse.MonthFirst} {
		reading, err := parser.Parse(value)
		if err == nil && parser.Order == f.Instants.Order {
			return reading, true
		}
		if err == nil && (!isTime || reading.Before(at)) {
			at, isTime = reading, true
		}
	}
	return at, isTime
}
