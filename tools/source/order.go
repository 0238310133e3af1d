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

var pointedNumber = regexp.MustCompile(`^[1-9]\d{0,2}(\.\d{3})+$`)

// hasThousandsPoint reports whether a number may have points between its thousands, where a fraction would be read.
func hasThousandsPoint(text string) bool {
	point := strings.IndexByte(text, '.')
	return point > 0 && point <= len("999") && pointedNumber.MatchString(text)
}

// order reads the order value of a record. Unlike the API, it knows the zone of a time without an offset. An error means
// that the values of the file cannot be compared.
func (f *File) order(found *Found, r *rawRecord) error {
	text := valueOf(r.texts[roleOrder])
	if r.mayHaveApostrophe && !f.Verbatim && hasThousandsPoint(text) { // only a CSV has no types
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

// ordersSeed is the same for both readings of an input, so that the second finds no doubt that the first has missed.
var ordersSeed = maphash.MakeSeed()

// orders finds the records whose result differs from what the file seems to say. It remembers recent memberships by
// their hashes, and one pushes out another, so it may miss a pair that is far apart.
type orders struct {
	unit   string // of the first value that is a time
	recent []orderedRecord
}

type orderedRecord struct {
	hash, order uint64
	expiry      client.UnixSeconds // 0: a lifetime gives it
	remove      bool
}

// watchOrder takes each membership that has an order value, and no problem. It returns a doubt.
func (f *File) watchOrder(found *Found, r *rawRecord) error {
	o := &f.Notes.orders
	whole, _, _ := strings.Cut(string(found.Order), ".")
	if unit := unitsByDigits[len(whole)]; o.unit == "" {
		o.unit = unit
	} else if unit != "" && unit != o.unit && !f.Verbatim {
		return fmt.Errorf("its order is in %s, and an earlier record's order is in %s, so the finer unit would always win: write all order values in one unit, or say --verbatim if they are no times", unit, o.unit)
	}
	if f.AllRecords {
		return nil
	}
	if o.recent == nil {
		o.recent = make([]orderedRecord, ordersKept)
	}
	this := orderedRecord{hash: maphash.Comparable(ordersSeed, [2]string{found.ID, found.Segment}), remove: found.Remove}
	this.order, _ = record.OrderValue([]byte(found.Order))
	if r.hasInstant || valueOf(r.texts[roleExpiry]) != "" {
		this.expiry = found.Expiry
	}
	kept := &o.recent[this.hash%ordersKept]
	if kept.hash == this.hash {
		if err := compareOrdered(*kept, this); err != nil {
			return err
		}
	}
	if kept.hash != this.hash || this.order >= kept.order {
		*kept = this
	}
	return nil
}

// compareOrdered takes two records of one membership, in the order of the file.
func compareOrdered(first, second orderedRecord) error {
	if first.order == second.order && first.remove && !second.remove {
		return errors.New("it adds a user whom an earlier record with the same order removes, so the removal would win: give --order-by a column that tells the two records apart, such as a log sequence number, or accept that with --all-records")
	}
	older, newer := first, second
	if older.order > newer.order {
		older, newer = newer, older
	}
	if !older.remove && !newer.remove && older.order < newer.order && newer.expiry != 0 && newer.expiry < older.expiry {
		return errors.New("of two records of this membership, the newer has the earlier expiry, but the later expiry would win: put a removal between the two records, import the whole list with --replace, or accept that with --all-records")
	}
	return nil
}
