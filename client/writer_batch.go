package client

import (
	"errors"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	// nameBytesMax is what a node allows for an ID or a title. No valid [Order] is longer either.
	nameBytesMax = 128
	// lineOverheadBytes is what a record has beside its names, at most, if they need no escapes.
	lineOverheadBytes = 120
)

// batch is the changes that a [Writer] sends in one request.
type batch struct {
	changes []Change
	bytes   int // of the request's body, about
	begun   time.Time

	// Until it is sealed:
	latest map[membershipKey]int // the index of each membership's last change
	due    *time.Timer
}

type membershipKey struct{ id, segment string }

// newBatch returns an empty batch, which calls due after an interval unless it is sealed by then.
func newBatch(interval time.Duration, due func()) *batch {
	b := &batch{begun: time.Now(), latest: make(map[membershipKey]int)}
	b.due = time.AfterFunc(interval, due) // after begun is read, so that the interval is over when it fires
	return b
}

// checkNames refuses what a batch must not hold: names without a bound, and those that JSON cannot carry.
func (m Change) checkNames() error {
	switch {
	case max(len(m.ID), len(m.Segment), len(m.Order)) > nameBytesMax:
		return errors.New("the ID, the segment or the order is longer than 128 bytes")
	case !utf8.ValidString(m.ID) || !utf8.ValidString(m.Segment):
		return errors.New("the ID or the segment is not valid UTF-8")
	}
	return nil
}

func (m Change) lineBytes() int {
	return len(m.ID) + len(m.Segment) + len(m.Order) + lineOverheadBytes
}

// fold merges a change into the last change of the same membership, and reports whether that was possible.
func (b *batch) fold(c Change) bool {
	at, found := b.latest[membershipKey{c.ID, c.Segment}]
	if !found {
		return false
	}
	last := &b.changes[at]
	switch {
	case c == *last:
	case c.Remove || last.Remove || c.Order != "" || last.Order != "":
		return false
	case isRenewal(last.Expiry, c.Expiry) && c.Lifetime == 0 && last.Lifetime == 0:
		last.Expiry = c.Expiry
	default:
		return false
	}
	return true
}

// renewalSecondsMax bounds by how much folding moves an expiry. An expiry that is far off may be a mistake, such as
// milliseconds, and the node would then reject the good addition with it.
const renewalSecondsMax = 3600

func isRenewal(earlier, later UnixSeconds) bool {
	return earlier > 0 && earlier <= later && later-earlier <= renewalSecondsMax
}

// fits reports whether a change can go into the same request as the batch's changes.
func (b *batch) fits(c Change) bool {
	return b.bytes+c.lineBytes() <= bulkBytesMax && (c.Order == "") == (b.changes[0].Order == "")
}

// add appends a change. It copies the names, which may be parts of a large string, or of a buffer that a web framework uses
// again.
func (b *batch) add(c Change) {
	c.ID, c.Segment, c.Order = strings.Clone(c.ID), strings.Clone(c.Segment), Order(strings.Clone(string(c.Order)))
	b.latest[membershipKey{c.ID, c.Segment}] = len(b.changes)
	b.changes = append(b.changes, c)
	b.bytes += c.lineBytes()
}

func (b *batch) seal() {
	b.due.Stop()
	b.latest = nil
}
