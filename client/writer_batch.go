package client

import (
	"errors"
	"slices"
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

// batch is changes that a [Writer] can send in one request. They leave it when they are settled.
type batch struct {
	entries []entry
	begun   time.Time
	due     time.Duration // after begun: when it has waited long enough for further changes

	// Until it is sealed:
	bytes  int                   // of the request's body, about
	latest map[membershipKey]int // the index of each membership's last change
	timer  *time.Timer           // fires when it is due
}

// entry is a change in a batch.
type entry struct {
	Change
	taken   time.Duration // after the batch has begun: when the change was taken, or last repeated
	unknown bool          // it may have been applied
}

type membershipKey struct{ id, segment string }

// tally counts changes by their kind.
type tally struct{ additions, removals int }

func (t *tally) of(c Change) *int {
	if c.Remove {
		return &t.removals
	}
	return &t.additions
}

func tallyOf(entries []entry) (t tally) {
	for i := range entries {
		*t.of(entries[i].Change)++
	}
	return t
}

// newBatch returns an empty batch, with room for so many changes. It calls due after an interval unless it is sealed by then.
func newBatch(size int, interval time.Duration, due func()) *batch {
	b := &batch{entries: make([]entry, 0, size), begun: time.Now(), due: interval, latest: make(map[membershipKey]int, size)}
	b.timer = time.AfterFunc(interval, due) // after begun is read, so that the interval is over when it fires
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
	last := &b.entries[at]
	switch {
	case c == last.Change:
	case c.Remove || last.Remove || c.Order != "" || last.Order != "":
		return false
	case isRenewal(last.Expiry, c.Expiry) && c.Lifetime == 0 && last.Lifetime == 0:
		last.Expiry = c.Expiry
	default:
		return false
	}
	last.taken = time.Since(b.begun)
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
	return b.bytes+c.lineBytes() <= bulkBytesMax && (c.Order == "") == (b.entries[0].Order == "")
}

// add appends a change. It copies the names, which may be parts of a large string, or of a buffer that a web framework uses
// again.
func (b *batch) add(c Change) {
	c.ID, c.Segment, c.Order = strings.Clone(c.ID), strings.Clone(c.Segment), Order(strings.Clone(string(c.Order)))
	b.latest[membershipKey{c.ID, c.Segment}] = len(b.entries)
	b.entries = append(b.entries, entry{Change: c, taken: time.Since(b.begun)})
	b.bytes += c.lineBytes()
}

func (b *batch) seal() {
	b.timer.Stop()
	b.due = min(b.due, time.Since(b.begun))
	b.latest = nil
}

func (b *batch) effects() (all effects) {
	for i := range b.entries {
		all |= b.entries[i].effects()
	}
	return all
}

// firstTaken returns when the oldest change was taken, or last repeated. The batch must have a change.
func (b *batch) firstTaken() time.Time {
	first := b.entries[0].taken
	for i := range b.entries {
		first = min(first, b.entries[i].taken)
	}
	return b.begun.Add(first)
}

// lines returns the body of a request with all changes.
func (b *batch) lines() []byte {
	body := make([]byte, 0, b.bytes)
	for i := range b.entries {
		body, _ = b.entries[i].appendTo(body) // the writer has checked the names
		body = append(body, '\n')
	}
	return body
}

// takeOlderThan takes out the changes that have been due for longer than age. It also returns the age of the oldest that stays.
func (b *batch) takeOlderThan(age time.Duration) (old []entry, oldest time.Duration) {
	now := time.Since(b.begun)
	if now-b.due <= age {
		return nil, now - b.due
	}
	b.entries = slices.DeleteFunc(b.entries, func(e entry) bool {
		if now-e.taken > age {
			old = append(old, e)
			return true
		}
		oldest = max(oldest, now-e.taken)
		return false
	})
	return old, oldest
}

// takeRemovals moves the removals into a batch of their own, and adds their memberships to removed, which has those of
// the later batches. It also takes out the additions that a removal follows, and returns them from the last to the first.
func (b *batch) takeRemovals(removed map[membershipKey]bool) (removals *batch, overtaken []entry) {
	removals = &batch{begun: b.begun, due: b.due}
	kept := len(b.entries) // the additions that stay gather from here to the end
	for _, e := range slices.Backward(b.entries) {
		switch membership := (membershipKey{e.ID, e.Segment}); {
		case e.Remove:
			removed[membership] = true
			removals.entries = append(removals.entries, e)
		case removed[membership]:
			overtaken = append(overtaken, e)
		default:
			kept--
			b.entries[kept] = e
		}
	}
	b.entries = b.entries[kept:]
	slices.Reverse(removals.entries)
	return removals, overtaken
}
