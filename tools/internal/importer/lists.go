package importer

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"strconv"
	"time"

	"headcount/client"
	"headcount/tools/internal/source"
	"headcount/tools/internal/spool"
)

const (
	listsMemoryMax = 16 << 20 // bytes of records; the rest is in a temporary file
	listsMax       = 100_000  // the most that cluster.segments_max allows
	shareRecords   = 250_000  // whose users [lists.eachMember] holds at once
)

// lists holds the records of an import by segment, until all are read.
type lists struct {
	spool   *spool.Spool
	byTitle map[string]*list
	records int64
	latest  source.Found // the record with the latest expiry
	encoded []byte
}

type list struct {
	records uint64
	peopled bool   // it has a membership that lasts
	place   string // of its last record
}

func newLists() *lists { return &lists{spool: spool.New(listsMemoryMax), byTitle: map[string]*list{}} }

// add keeps a record. Of its place it keeps only what differs from the last, which leaves out the name of the file.
func (l *lists) add(f *source.Found) error {
	to, place := l.byTitle[f.Segment], entryOf(f).place.String()
	if to == nil {
		if len(l.byTitle) == listsMax {
			return fmt.Errorf("%s: there are more than %d segments, which no cluster holds: see with --dry-run which column is taken for the segment", place, listsMax)
		}
		to = &list{}
		l.byTitle[f.Segment] = to
	}
	to.peopled = to.peopled || lasts(f, client.At(time.Now()))
	if !f.Remove && f.Expiry > l.latest.Expiry && f.Expiry != client.Never {
		l.latest = *f
	}
	shared := 0
	for shared < min(len(place), len(to.place)) && place[shared] == to.place[shared] {
		shared++
	}
	to.place = place
	to.records++
	l.records++

	b := append(l.encoded[:0], 0)
	if f.Remove {
		b[0] = 1
	}
	for _, n := range [...]int64{int64(f.Expiry), int64(shared), int64(len(f.ID))} {
		b = binary.AppendVarint(b, n)
	}
	l.encoded = append(append(b, f.ID...), place[shared:]...)
	return l.spool.Add(f.Segment, l.encoded)
}

// checkPeopled fails if there is no list, or one without a membership that lasts.
func (l *lists) checkPeopled() error {
	if len(l.byTitle) == 0 {
		return fmt.Errorf("%w, because the input has no memberships: %s", errNobodyLeft, adviceEmpty)
	}
	for _, title := range l.spool.Keys() {
		if !l.byTitle[title].peopled {
			return fmt.Errorf("%w in %q, because all its records are expired or removals: %s", errNobodyLeft, title, adviceEmpty)
		}
	}
	return nil
}

// read calls take with the records of a segment, in the order of the source.
func (l *lists) read(title string, take func(*source.Found) error) error {
	f := &source.Found{Membership: client.Membership{Segment: title}}
	return l.spool.Read(title, func(b []byte) error {
		f.Remove, b = b[0] == 1, b[1:]
		number := func() int64 {
			n, size := binary.Varint(b)
			b = b[size:]
			return n
		}
		expiry, shared, idBytes := number(), number(), number()
		f.Expiry, f.ID, f.Place = client.UnixSeconds(expiry), string(b[:idBytes]), f.Place[:shared]+string(b[idBytes:])
		return take(f)
	})
}

func lasts(f *source.Found, now client.UnixSeconds) bool {
	return !f.Remove && (f.Expiry == 0 || f.Expiry > now)
}

// members counts the distinct users that the records of a segment leave in it.
func (l *lists) members(title string) (n uint64, err error) {
	err = l.eachMember(title, func(string) error { n++; return nil })
	return n, err
}

// eachMember calls take once for each user that the records of a segment leave in it. It holds one share of the users at a time.
func (l *lists) eachMember(title string, take func(id string) error) error {
	shares, seed, now := spool.New(listsMemoryMax), maphash.MakeSeed(), client.At(time.Now())
	defer shares.Close()
	count := l.byTitle[title].records/shareRecords + 1
	err := l.read(title, func(f *source.Found) error {
		sign := "+"
		if f.Remove {
			sign = "-"
		} else if !lasts(f, now) {
			return nil
		}
		return shares.Add(strconv.FormatUint(maphash.String(seed, f.ID)%count, 10), []byte(sign+f.ID))
	})
	users := map[string]struct{}{}
	for keys := shares.Keys(); len(keys) > 0 && err == nil; keys = keys[1:] {
		clear(users)
		err = shares.Read(keys[0], func(record []byte) error {
			if id := string(record[1:]); record[0] == '+' {
				users[id] = struct{}{}
			} else {
				delete(users, id)
			}
			return nil
		})
		for id := range users {
			if err == nil {
				err = take(id)
			}
		}
	}
	return err
}
