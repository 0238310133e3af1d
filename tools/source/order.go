package source

import (
	"errors"
	"fmt"
	"hash/maphash"
	"regexp"
	"strings"

	"headcount/client"
	"headcount/internal/record"
	"headcount/internal/timeparse"
)

// grouped matches a number with points between its thousands, which would be read as seconds with a fraction.
var grouped = regexp.MustCompile(`^[1-9]\d{0,2}(\.\d{3})+$`)

// order reads the order value of a record. Unlike the API, it knows the zone of a time without an offset. An error means
// that the values of the file cannot be compared.
func (f *File) order(found *Found, r *rawRecord) error {
	text := valueOf(r.texts[roleOrder])
	if r.mayHaveApostrophe && !f.Verbatim && strings.IndexByte(text, '.') <= len("999") && grouped.MatchString(text) { // only a CSV has no types
		return fmt.Errorf("its order value %s seems to use a dot as the thousands separator, and would be read as less than 1000: write the numbers without separators, or say --verbatim if the dot is a decimal point", text)
	}
	if strings.ContainsAny(text, ":/-") {
		switch at, err := f.Instants.Parse(text); {
		case err == nil:
			text = string(client.EventTime(at))
		case errors.Is(err, timeparse.ErrOrder):
			found.refuse(fmt.Sprintf("its order %v, or say --date-order dmy or mdy", err))
		}
	}
	if _, reason := record.OrderValue([]byte(text)); reason != "" {
		found.refuse(fmt.Sprintf("its order %.40q %s", text, reason))
	}
	found.Order = client.Order(text)
	return nil
}

// unitsByDigits gives the unit of a present-day Unix time by its number of digits.
var unitsByDigits = map[int]string{10: "seconds or dates", 13: "milliseconds", 16: "microseconds", 19: "nanoseconds"}

// ordersKept bounds the memberships that [orders] remembers, in 8 MiB.
const ordersKept = 1 << 18

// orders finds the records whose result differs from what the file seems to say. It remembers recent memberships by
// their hashes, and one pushes out another, so it may miss a pair that is far apart.
type orders struct {
	unit   string // of the first value that is a time
	seed   maphash.Seed
	recent []orderedRecord
}

type orderedRecord struct {
	hash, order uint64
	expiry      client.UnixSeconds
	remove      bool
}

// watchOrder takes each membership that has an order value, and no problem.
func (n *Notes) watchOrder(found *Found) {
	if n == nil {
		return
	}
	o := &n.orders
	whole, _, _ := strings.Cut(string(found.Order), ".")
	if unit := unitsByDigits[len(whole)]; o.unit == "" {
		o.unit = unit
	} else if unit != "" && unit != o.unit {
		n.warn(warnUnits, "its order is in %s, and an earlier record's order is in %s, so the record with the finer unit always wins: write all order values in one unit", unit, o.unit)
	}
	if o.recent == nil {
		o.seed, o.recent = maphash.MakeSeed(), make([]orderedRecord, ordersKept)
	}
	this := orderedRecord{hash: maphash.Comparable(o.seed, [2]string{found.ID, found.Segment}), expiry: found.Expiry, remove: found.Remove}
	this.order, _ = record.OrderValue([]byte(found.Order))
	kept := &o.recent[this.hash%ordersKept]
	if kept.hash == this.hash {
		n.compareOrdered(*kept, this)
	}
	if kept.hash != this.hash || this.order >= kept.order {
		*kept = this
	}
}

// compareOrdered takes two records of one membership, in the order of the file.
func (n *Notes) compareOrdered(first, second orderedRecord) {
	if first.order == second.order && first.remove && !second.remove {
		n.warn(warnTie, "it adds a user whom an earlier record with the same order removes, and the removal wins: order by a column that tells the two records apart, such as a log sequence number")
	}
	older, newer := first, second
	if older.order > newer.order {
		older, newer = newer, older
	}
	if !older.remove && !newer.remove && older.order < newer.order && newer.expiry != 0 && newer.expiry < older.expiry {
		n.warn(warnShortened, "of two records of this membership, the newer has the earlier expiry, but the later expiry wins: to shorten the membership, put a removal between the two records, or import the whole list with --replace")
	}
}
