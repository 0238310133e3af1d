// Package decode reads what clients send: records, the bulk bodies that frame them, the small objects of other
// requests, and the names and numbers of URLs. A text is understood exactly, or refused with a [Fault] that names
// the byte. Escapes in JSON are replaced in place, so a text can be read once only, and what is returned aliases it.
//
// The scanner is written by hand, because every write passes through it. On encoding/json/jsontext, a record
// takes 0.29 µs in place of 0.16, and page views in bulk cost the nodes about a tenth more processor time, where 5% is the
// limit. Calling that library for the tokens alone takes as long as this package takes for the whole record.
package decode

import (
	"bytes"
	"errors"

	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/record"
	"headcount/internal/timeparse"
)

// The reasons for which a record is refused, beyond those of package record.
const (
	adviceRecordKeys = "the keys of a record are ID, segment, segments, expiredSegment, expiresIn and remove; " +
		"other keys are ignored only if the record has an ID, a segment, and an expiry or a removal"
	reasonList    = `must be an array of titles, such as ["sports","news"]`
	reasonOneOnly = reasonString + ": for a list of titles, use the key " + record.KeySegments
)

// parsedRecord is what a client sends about one user. Its names alias the text.
type parsedRecord struct {
	id, segment []byte
	end         record.End
	remove      bool
	listed      bool // it has a list of segments in place of one
	order       uint64
	ordered     bool // the record has an order value

	idAt, segmentAt, endAt int // offsets in the text
}

// decodeRecord reads one record. It puts the titles of a list into titles, unless that is nil. It overwrites data where
// strings hold escapes, and allocates nothing for an expiry in whole seconds.
//
// Log shippers add keys of their own. These are ignored if the record is complete without them:
// otherwise one may be a misspelt expiry, and the membership would get the default. Beside segment,
// segments is such a key, so a list is read only once the whole object is known. A key that marks the
// row as deleted is ignored only in a removal.
func decodeRecord(data, orderKey []byte, titles *[][]byte) (parsedRecord, Fault) {
	var r parsedRecord
	s := scanner{data: data}
	var unknown, deleted unknownKey
	removeGiven, listAt, secondListAt := false, 0, 0
	s.object(func(key []byte) {
		switch string(key) {
		case record.KeyID:
			s.once(record.KeyID, r.id != nil)
			r.idAt = s.at
			r.id = s.name(record.KeyID)
		case record.KeySegment:
			s.once(record.KeySegment, r.segment != nil)
			if r.segmentAt = s.at; s.peek() == '[' {
				s.fail(record.KeySegment, reasonOneOnly)
			}
			r.segment = s.name(record.KeySegment)
		case record.KeySegments:
			if listAt == 0 {
				listAt = s.at
			} else {
				secondListAt = s.at
			}
			s.skipValue(arrayDepthMax)
		case record.KeyExpiry:
			s.once(record.KeyExpiry, r.end.Expiry != 0)
			r.endAt = s.at
			r.end.Expiry = s.expiry()
		case record.KeyLifetime:
			s.once(record.KeyLifetime, r.end.Lifetime != 0)
			r.endAt = s.at
			r.end.Lifetime = s.lifetime()
		case record.KeyRemove:
			s.once(record.KeyRemove, removeGiven)
			r.remove, removeGiven = s.truth(record.KeyRemove), true
		default:
			if len(orderKey) > 0 && bytes.Equal(key, orderKey) {
				s.once(fieldOrder, r.ordered)
				r.order, r.ordered = s.orderValue(), true
				return
			}
			misspelt := misspellingOf(key)
			if misspelt != nil && misspelt.meant == record.KeyRemove { // to ignore it would do the opposite
				s.failUnknown(s.at, key, misspelt.advice)
			}
			if unknown.misspelt == nil {
				unknown = unknownKey{key, s.at, misspelt}
			}
			if mark, at := record.MarkOf(key), s.at; mark == record.NoMark {
				s.skipValue(arrayDepthMax)
			} else if s.saysDeleted(mark) {
				deleted = unknownKey{key: key, at: at}
			}
		}
	})
	if r.listed = listAt > 0 && r.segment == nil && !s.failed(); r.listed {
		end := s.at
		r.segmentAt, s.at = listAt, listAt
		s.titles(titles)
		s.at = end
	}
	hasSegment := r.segment != nil || r.listed
	complete := r.id != nil && hasSegment && (r.end != record.End{} || r.remove)
	switch {
	case r.listed && secondListAt > 0:
		s.at = secondListAt
		s.once(record.KeySegments, true)
	case listAt > 0 && !r.listed && !complete:
		s.failAt(listAt, record.KeySegments, record.ReasonSegmentTwice)
	case deleted.at > 0 && !r.remove:
		s.failUnknown(deleted.at, deleted.key, adviceDeleted)
	case unknown.at > 0 && !complete:
		s.failUnknown(unknown.at, unknown.key, unknown.advice(&r))
	case r.id == nil:
		s.fail(record.KeyID, reasonMissing)
	case !hasSegment:
		s.fail(record.KeySegment, reasonMissing)
	case r.end.Twice():
		s.failAt(r.endAt, record.KeyLifetime, record.ReasonExpiryTwice)
	case len(orderKey) > 0 && !r.ordered:
		s.fail(fieldOrder, reasonMissing)
	}
	return r, s.fault
}

// fieldTitle is what faults call an element of a list.
const fieldTitle = "a title in " + record.KeySegments

// titles reads a well-formed value as an array of titles, and appends them to into, unless that is nil.
func (s *scanner) titles(into *[][]byte) {
	if !s.take('[') {
		s.fail(record.KeySegments, reasonList)
	}
	s.space()
	for n, more := 0, !s.take(']'); more && !s.failed(); n++ {
		if s.space(); n == record.SegmentsMax {
			s.fail(record.KeySegments, record.ReasonSegmentsMany)
		}
		if title := s.name(fieldTitle); into != nil {
			*into = append(*into, title)
		}
		s.space()
		more = s.take(',')
	}
}

// BeginsList reports whether text begins an object that has a list of segments and no single segment. The list need not end
// within text. BeginsList does not modify text.
func BeginsList(text []byte) (listed bool) {
	if bytes.IndexByte(text, '[') < 0 {
		return false
	}
	s := scanner{data: text}
	s.space()
	for more := s.take('{'); more && !s.failed(); more = s.take(',') {
		s.space()
		start := s.at
		if s.skipKey(); s.failed() {
			break
		}
		key := scanner{data: text[start:s.at]}
		if bytes.IndexByte(key.data, '\\') >= 0 {
			key.data = bytes.Clone(key.data)
		}
		switch string(key.text("")) {
		case record.KeySegment:
			return false
		case record.KeySegments:
			listed = listed || s.peek() == '['
		}
		s.skipNext(arrayDepthMax)
	}
	return listed
}

// expiry reads an instant: a number, or a string in any form of package timeparse.
func (s *scanner) expiry() int64 {
	start := s.at
	seconds, text := s.numberOrText(record.KeyExpiry)
	var err error
	if text == nil {
		err = timeparse.CheckExpiry(seconds)
	} else {
		seconds, err = timeparse.Parser{}.Expiry(string(text))
	}
	switch {
	case errors.Is(err, timeparse.ErrLength):
		s.failAt(start, record.KeyExpiry, err.Error()+", or give a lifetime as expiresIn")
	case err != nil:
		s.failAt(start, record.KeyExpiry, err.Error())
	}
	return seconds
}

// lifetime reads a length of time: a number of seconds, or a string such as "30d" or "never".
func (s *scanner) lifetime() int64 {
	start := s.at
	seconds, text := s.numberOrText(record.KeyLifetime)
	if string(text) == record.NeverText {
		return record.Forever
	}
	ok := seconds > 0
	if text != nil {
		seconds, ok = timeparse.ParseLength(string(text))
	}
	if !ok {
		s.failAt(start, record.KeyLifetime, record.ReasonLifetime)
	}
	return seconds
}

// ReasonDraft refuses the title of a draft.
const ReasonDraft = "is a temporary segment, which only its import or resync may use: name the segment that it will replace"

// CheckTitle is [record.CheckUse] for a title.
func CheckTitle(title []byte, remove bool) string {
	if draft.MayBeOne(title) && draft.OwnerOf(string(title)) == draft.Upload {
		return ReasonDraft
	}
	return record.CheckUse(title, remove)
}

// change returns what a record asks for. For a record with a list of segments, the change has no segment.
func (r *parsedRecord) change(bounds record.Bounds, window uint32) (fsm.Record, Fault) {
	change := fsm.Record{Op: fsm.OpPut, ID: r.id, Segment: r.segment, Number: r.order, Window: window}
	if reason := record.CheckUse(r.id, r.remove); reason != "" {
		return change, Fault{field: record.KeyID, reason: reason, at: r.idAt}
	}
	if reason := CheckTitle(r.segment, r.remove); reason != "" {
		return change, Fault{field: record.KeySegment, reason: reason, at: r.segmentAt}
	}
	if r.remove {
		change.Op = fsm.OpDelete
		return change, Fault{}
	}
	expiry, key, reason := bounds.Expiry(r.end)
	if change.Expiry = expiry; reason != "" {
		return change, Fault{field: key, reason: reason, at: r.endAt}
	}
	if bounds.Step.AppliesTo(r.end) {
		if rounded, ok := bounds.Round(r.id, expiry); ok {
			change.Op, change.Expiry = fsm.OpPutRounded, rounded
		}
	}
	return change, Fault{}
}

// Change returns the change that the text of a record asks for. For a record with a list of segments, the change has no segment.
func Change(text []byte, bounds record.Bounds, order Order) (fsm.Record, Fault) {
	r, f := decodeRecord(text, order.Key, nil)
	if f.Found() {
		return fsm.Record{}, f
	}
	change, f := r.change(bounds, order.Window)
	if r.hasDefaultExpiry() {
		keepOptOut(&change, bounds.Protected)
	}
	return change, f
}

func (r *parsedRecord) hasDefaultExpiry() bool { return !r.remove && r.end == record.End{} }

// keepOptOut makes a put with the default expiry permanent, if its segment is protected.
func keepOptOut(put *fsm.Record, protected record.Titles) {
	if protected.Has(string(put.Segment)) {
		put.Op, put.Expiry = fsm.OpPut, record.Never
	}
}

// Changes is what one record asks for in each of its segments. The zero value is ready, and can be used again.
type Changes struct {
	Common   fsm.Record // what [Changes.Append] begins with
	Titles   [][]byte
	IsListed bool // the record has a list of segments in place of one

	permanentIn record.Titles
}

// Decode reads the text of a record. The changes are valid unless it finds a fault.
func (c *Changes) Decode(text []byte, bounds record.Bounds, order Order) (f Fault) {
	c.Titles = c.Titles[:0]
	r, f := decodeRecord(text, order.Key, &c.Titles)
	if f.Found() {
		return f
	}
	for _, title := range c.Titles {
		if reason := CheckTitle(title, r.remove); reason != "" {
			return Fault{field: fieldTitle, reason: reason, at: r.segmentAt}
		}
	}
	if c.IsListed = r.listed; !r.listed {
		c.Titles = append(c.Titles, r.segment)
	}
	if c.permanentIn = ""; r.hasDefaultExpiry() {
		c.permanentIn = bounds.Protected
	}
	c.Common, f = r.change(bounds, order.Window)
	return f
}

// Append appends the change of each segment.
func (c *Changes) Append(dst []fsm.Record) []fsm.Record {
	for _, title := range c.Titles {
		dst = append(dst, c.Common)
		change := &dst[len(dst)-1]
		change.Segment = title
		keepOptOut(change, c.permanentIn)
	}
	return dst
}
