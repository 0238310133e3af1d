package api

import (
	"bytes"
	"errors"
	"time"

	"headcount/fsm"
	"headcount/internal/instant"
)

// The keys of a record, and the reasons for which its values are refused.
const (
	keyID       = "ID"
	keySegment  = "segment"
	keyExpiry   = "expiredSegment"
	keyLifetime = "expiresIn"
	keyRemove   = "remove"

	reasonRecordKey = "there is an unknown key: the keys are ID, segment, and expiredSegment, expiresIn or remove, written exactly so; " +
		"others are ignored only beside three of these"
	reasonExpiryFar   = "is too far ahead: give Unix seconds, not milliseconds, within the longest lifetime (400 days unless set otherwise)"
	reasonExpiryTwice = "and expiredSegment are both given: give one of them"
	reasonLifetime    = `must be a length of time from one second up, such as 3600 (seconds) or "30d"`
	reasonLifetimeFar = "is above the longest lifetime (400 days unless set otherwise): give a shorter one, or an instant as expiredSegment"
)

// record is one membership as a client sends it. Its names alias the text.
type record struct {
	id, segment []byte
	expiry      int64 // Unix seconds; 0: not given
	lifetime    int64 // seconds; 0: not given
	remove      bool

	idAt, segmentAt, endAt int // offsets in the text; the last is of the expiry or the lifetime
}

// decodeRecord reads one record. It overwrites data where strings hold escapes, and allocates nothing
// for an expiry in whole seconds.
//
// Log shippers add keys of their own. These are ignored if the record is complete without them:
// otherwise one may be a misspelt expiry, and the membership would get the default.
func decodeRecord(data []byte) (record, fault) {
	var r record
	s := scanner{data: data}
	removeGiven, unknownAt := false, 0
	s.object(func(key []byte) {
		switch string(key) {
		case keyID:
			s.once(keyID, r.id != nil)
			r.idAt = s.at
			r.id = s.name(keyID)
		case keySegment:
			s.once(keySegment, r.segment != nil)
			r.segmentAt = s.at
			r.segment = s.name(keySegment)
		case keyExpiry:
			s.once(keyExpiry, r.expiry != 0)
			r.endAt = s.at
			r.expiry = s.expiry()
		case keyLifetime:
			s.once(keyLifetime, r.lifetime != 0)
			r.endAt = s.at
			r.lifetime = s.lifetime()
		case keyRemove:
			s.once(keyRemove, removeGiven)
			r.remove, removeGiven = s.truth(keyRemove), true
		default:
			if bytes.EqualFold(key, []byte(keyRemove)) { // to ignore it would do the opposite
				s.fail("", reasonRecordKey)
			}
			unknownAt = s.at
			s.skipValue(arrayDepthMax)
		}
	})
	complete := r.id != nil && r.segment != nil && (r.expiry != 0 || r.lifetime != 0 || r.remove)
	switch {
	case unknownAt > 0 && !complete:
		s.failAt(unknownAt, "", reasonRecordKey)
	case r.id == nil:
		s.fail(keyID, reasonMissing)
	case r.segment == nil:
		s.fail(keySegment, reasonMissing)
	case r.expiry != 0 && r.lifetime != 0:
		s.failAt(r.endAt, keyLifetime, reasonExpiryTwice)
	}
	return r, s.fault
}

// expiry reads an instant: a number, or a string in any form of package instant.
func (s *scanner) expiry() int64 {
	start := s.at
	seconds, text := s.numberOrText(keyExpiry)
	var err error
	if text == nil {
		err = instant.CheckExpiry(seconds)
	} else {
		seconds, err = instant.Parser{}.Expiry(string(text))
	}
	switch {
	case errors.Is(err, instant.ErrLength):
		s.failAt(start, keyExpiry, err.Error()+", or give a lifetime as expiresIn")
	case err != nil:
		s.failAt(start, keyExpiry, err.Error())
	}
	return seconds
}

// lifetime reads a length of time: a number of seconds, or a string such as "30d".
func (s *scanner) lifetime() int64 {
	start := s.at
	seconds, text := s.numberOrText(keyLifetime)
	ok := seconds > 0
	if text != nil {
		seconds, ok = instant.ParseLength(string(text))
	}
	if !ok {
		s.failAt(start, keyLifetime, reasonLifetime)
	}
	return seconds
}

// expiries are the bounds of an expiry at one moment, in Unix seconds.
type expiries struct {
	now      int64
	standard int64 // for a record that gives none
	latest   int64
}

func expiriesAt(now time.Time, lifetime, lifetimeMax time.Duration) expiries {
	return expiries{now: now.Unix(), standard: now.Add(lifetime).Unix(), latest: now.Add(lifetimeMax).Unix()}
}

// change returns what a client's record asks for. An expiry in the past is as good as any.
func (e expiries) change(r record) (fsm.Record, fault) {
	change := fsm.Record{Op: fsm.OpPut, ID: r.id, Segment: r.segment}
	switch {
	case r.remove:
		change.Op = fsm.OpDelete
	case isDots(r.id):
		return change, fault{keyID, reasonNameDots, r.idAt}
	case isDots(r.segment):
		return change, fault{keySegment, reasonNameDots, r.segmentAt}
	case r.expiry > e.latest:
		return change, fault{keyExpiry, reasonExpiryFar, r.endAt}
	case r.lifetime > e.latest-e.now:
		return change, fault{keyLifetime, reasonLifetimeFar, r.endAt}
	case r.expiry != 0:
		change.Expiry = r.expiry
	case r.lifetime != 0:
		change.Expiry = e.now + r.lifetime
	default:
		change.Expiry = e.standard
	}
	return change, fault{}
}

// decode returns the change that the text of a record asks for.
func (e expiries) decode(text []byte) (fsm.Record, fault) {
	r, f := decodeRecord(text)
	if f.found() {
		return fsm.Record{}, f
	}
	return e.change(r)
}
