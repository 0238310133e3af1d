// Package decode reads what clients send: records, the bulk bodies that frame them, the small objects of other
// requests, and the names and numbers of URLs. A text is understood exactly, or refused with a [Fault] that names
// the byte. Escapes in JSON are replaced in place, so a text can be read once only, and what is returned aliases it.
//
// Package jsontext checks the syntax and cuts a text into values (tokens.go). This package judges what they mean (scanner.go).
package decode

import (
	"bytes"
	"errors"

	"github.com/go-json-experiment/json/jsontext"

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
// segments is such a key, so a list is read only once the whole object is known.
func decodeRecord(data, orderKey []byte, titles *[][]byte) (parsedRecord, Fault) {
	var r parsedRecord
	s := scanner{data: data}
	var unknown unknownKey
	var list, secondList value // at is 0 if there is none
	removeGiven := false
	s.object(func(key []byte, v value) {
		switch string(key) {
		case record.KeyID:
			s.once(record.KeyID, v, r.id != nil)
			r.idAt = v.at
			r.id = s.name(record.KeyID, v)
		case record.KeySegment:
			s.once(record.KeySegment, v, r.segment != nil)
			if s.first(v) == '[' {
				s.fail(v.at, record.KeySegment, reasonOneOnly)
			}
			r.segmentAt = v.at
			r.segment = s.name(record.KeySegment, v)
		case record.KeySegments:
			if list.at == 0 {
				list = v
			} else {
				secondList = v
			}
			s.wellFormed(v)
		case record.KeyExpiry:
			s.once(record.KeyExpiry, v, r.end.Expiry != 0)
			r.endAt = v.at
			r.end.Expiry = s.expiry(v)
		case record.KeyLifetime:
			s.once(record.KeyLifetime, v, r.end.Lifetime != 0)
			r.endAt = v.at
			r.end.Lifetime = s.lifetime(v)
		case record.KeyRemove:
			s.once(record.KeyRemove, v, removeGiven)
			r.remove, removeGiven = s.truth(record.KeyRemove, v), true
		default:
			if len(orderKey) > 0 && bytes.Equal(key, orderKey) {
				s.once(fieldOrder, v, r.ordered)
				r.order, r.ordered = s.orderValue(v), true
				return
			}
			misspelt := misspellingOf(key)
			if misspelt != nil && misspelt.meant == record.KeyRemove { // to ignore it would do the opposite
				s.failUnknown(v.at, key, misspelt.advice)
			}
			if unknown.misspelt == nil {
				unknown = unknownKey{key, v.at, misspelt}
			}
			s.wellFormed(v)
		}
	})
	r.listed = list.at > 0 && r.segment == nil && !s.failed()
	if r.listed {
		r.segmentAt = list.at
		s.titles(list, titles)
	}
	hasSegment := r.segment != nil || r.listed
	complete := r.id != nil && hasSegment && (r.end != record.End{} || r.remove)
	switch {
	case r.listed && secondList.at > 0:
		s.fail(secondList.at, record.KeySegments, reasonRepeated)
	case list.at > 0 && !r.listed && !complete:
		s.fail(list.at, record.KeySegments, record.ReasonSegmentTwice)
	case unknown.at > 0 && !complete:
		s.failUnknown(unknown.at, unknown.key, unknown.advice(&r))
	case r.id == nil:
		s.failMissing(record.KeyID)
	case !hasSegment:
		s.failMissing(record.KeySegment)
	case r.end.Twice():
		s.fail(r.endAt, record.KeyLifetime, record.ReasonExpiryTwice)
	case len(orderKey) > 0 && !r.ordered:
		s.failMissing(fieldOrder)
	}
	return r, s.fault
}

// fieldTitle is what faults call an element of a list.
const fieldTitle = "a title in " + record.KeySegments

// titles reads a well-formed value as an array of titles, and appends them to into, unless that is nil.
func (s *scanner) titles(list value, into *[][]byte) {
	s.elements(record.KeySegments, list, reasonList, func(n int, v value) {
		if n == record.SegmentsMax {
			s.fail(v.at, record.KeySegments, record.ReasonSegmentsMany)
		}
		title := s.name(fieldTitle, v)
		if into != nil {
			*into = append(*into, title)
		}
	})
}

// BeginsList reports whether text begins an object that has a list of segments and no single segment. The list need not end
// within text. BeginsList does not modify text.
func BeginsList(text []byte) (listed bool) {
	if bytes.IndexByte(text, '[') < 0 {
		return false
	}
	t := openTokens(text, 0)
	defer t.close()
	if t.decoder.PeekKind() != '{' || t.bracket() != nil {
		return false
	}
	s := scanner{data: text}
	for !s.failed() && t.more() {
		key, v := t.member()
		if key.err != nil {
			break
		}
		switch {
		case isKey(s.raw(key), record.KeySegment):
			return false
		case isKey(s.raw(key), record.KeySegments):
			listed = listed || s.first(v) == '['
		}
		s.wellFormed(v)
	}
	return listed
}

// isKey reports whether a well-formed string stands for a key. It does not modify the string.
func isKey(quoted []byte, key string) bool {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1:len(quoted)-1]) == key
	}
	text, err := jsontext.AppendUnquote(nil, quoted)
	return err == nil && string(text) == key
}

// expiry reads an instant: a number, or a string in any form of package timeparse.
func (s *scanner) expiry(v value) int64 {
	seconds, text := s.numberOrText(record.KeyExpiry, v)
	var err error
	if text == nil {
		err = timeparse.CheckExpiry(seconds)
	} else {
		seconds, err = timeparse.Parser{}.Expiry(string(text))
	}
	switch {
	case errors.Is(err, timeparse.ErrLength):
		s.fail(v.at, record.KeyExpiry, err.Error()+", or give a lifetime as expiresIn")
	case err != nil:
		s.fail(v.at, record.KeyExpiry, err.Error())
	}
	return seconds
}

// lifetime reads a length of time: a number of seconds, or a string such as "30d" or "never".
func (s *scanner) lifetime(v value) int64 {
	seconds, text := s.numberOrText(record.KeyLifetime, v)
	if string(text) == record.NeverText {
		return record.Forever
	}
	ok := seconds > 0
	if text != nil {
		seconds, ok = timeparse.ParseLength(string(text))
	}
	if !ok {
		s.fail(v.at, record.KeyLifetime, record.ReasonLifetime)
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

// Change returns the change that the text of a record asks for. For a record with a list of segments, the change has no segment
// and applies to each title of the list. These are appended to titles, unless that is nil.
func Change(text []byte, bounds record.Bounds, order Order, titles *[][]byte) (fsm.Record, Fault) {
	r, f := decodeRecord(text, order.Key, titles)
	if f.Found() {
		return fsm.Record{}, f
	}
	if r.listed && titles != nil {
		for _, title := range *titles {
			if reason := CheckTitle(title, r.remove); reason != "" {
				return fsm.Record{}, Fault{field: fieldTitle, reason: reason, at: r.segmentAt}
			}
		}
	}
	return r.change(bounds, order.Window)
}
