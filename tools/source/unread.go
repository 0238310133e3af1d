package source

import (
	"errors"
	"slices"
	"strings"

	"headcount/internal/timeparse"
)

const (
	unreadValuesMax = 100   // of one column that are looked at, since that takes longer than reading a record
	unreadNamesMax  = 1_000 // objects may have any number
)

// took tells which columns are read, and warns of a list of segments that is not.
func (f *File) took(names []string, at layout) {
	f.Notes.took(names, at)
	list := slices.IndexFunc(names, namesList)
	switch {
	case list < 0 || slices.Contains(at[:], list) || !isOpen(f.Columns, roleSegment):
	case at[roleSegment] >= 0:
		f.Notes.warn(warnUnreadList, "%q is not read, because %q gives the segment: name the one to read with --columns ID,SEGMENT", names[list], names[at[roleSegment]])
	default:
		f.Notes.warn(warnUnreadList, "%q is not read, because --segment or the name of a folder gives the segment %q", names[list], f.Segment)
	}
}

// mayMissExpiry reports whether records get the expiry of --expires-in, while one of their own may be in a column that
// is not recognized. Users who have expired would count then.
func (f *File) mayMissExpiry(at layout) bool {
	return f.Expiry != 0 && !f.endsByFolder && at[roleExpiry] < 0 && at[roleLifetime] < 0 && isOpen(f.Columns, roleExpiry) && f.Notes.wants(warnUnreadExpiry)
}

func (f *File) warnOfTimes(column string) {
	if isMarkColumn(column) { // the sieve warns of it
		return
	}
	f.Notes.warn(warnUnreadExpiry, `%.100q holds times and is not read, so --expires-in applies: if it is the expiry, say "--columns ,,%.100[1]s"; if not, "--columns ,,-"`, column)
}

// unread counts the values that were looked at, by the name of a column that is not read.
type unread map[string]int

// look warns if a value of such a column looks like a time.
func (u unread) look(f *File, column, value string) {
	seen := u[column]
	if seen == unreadValuesMax || seen == 0 && len(u) == unreadNamesMax {
		return
	}
	if value = valueOf(value); value == "" {
		return
	}
	u[column]++
	_, err := f.Instants.Expiry(value)
	milliseconds := errors.Is(err, timeparse.ErrUnit) && len(value) == len("1830000000000") && strings.HasPrefix(value, "1")
	if err == nil || milliseconds || errors.Is(err, timeparse.ErrOrder) {
		f.warnOfTimes(column)
	}
}
