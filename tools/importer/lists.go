package importer

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"strconv"
	"time"

	"headcount/client"
	"headcount/tools/source"
	"headcount/tools/spool"
)

const (
	listsMemoryMax   = 16 << 20 // bytes of records; the rest is in a temporary file
	listsMax         = 100_000  // the most that cluster.segments_max allows
	partitionRecords = 250_000  // whose users [lists.eachPartition] holds at once
)

// lists holds the records of an import by segment, until all are read.
type lists struct {
	spool   *spool.Spool
	byTitle map[string]*list
	records int64
	latest  source.Found // the record with the latest expiry
	encoded []byte
	now     client.UnixSeconds
}

type list struct {
	records uint64
	lasting uint64 // its records of memberships that last
	removes bool
	place   string // of its last record, without the number
}

func newLists() *lists {
	return &lists{spool: spool.New(listsMemoryMax), byTitle: map[string]*list{}, now: client.At(time.Now())}
}

// add keeps a record. Of its place it keeps only what differs from the last, which leaves out the name of the file.
func (l *lists) add(f *source.Found) error {
	to, place := l.byTitle[f.Segment], f.Place
	if to == nil {
		if len(l.byTitle) == listsMax {
			return fmt.Errorf("%s: there are more than %d segments, which is more than a cluster can hold: check with --dry-run which column is read as the segment", entryOf(f).place, listsMax)
		}
		to = &list{}
		l.byTitle[f.Segment] = to
	}
	if lasts(f, l.now) {
		to.lasting++
	}
	to.removes = to.removes || f.Remove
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
	for _, n := range [...]int64{int64(f.Expiry), f.Line, int64(shared), int64(len(f.ID))} {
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
		if l.byTitle[title].lasting == 0 {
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
		expiry, line, shared, idBytes := number(), number(), number(), number()
		f.Expiry, f.ID = client.UnixSeconds(expiry), string(b[:idBytes])
		f.Place, f.Line = f.Place[:shared]+string(b[idBytes:]), line
		return take(f)
	})
}

func lasts(f *source.Found, now client.UnixSeconds) bool {
	return !f.Remove && (f.Expiry == 0 || f.Expiry > now)
}

// members counts the distinct users that the records of a segment leave in it.
func (l *lists) members(title string) (n uint64, err error) {
	now := client.At(time.Now())
	err = l.eachPartition(title, func(read reading) error {
		users := map[string]bool{}
		err := read(func(f *source.Found) error {
			if f.Remove {
				delete(users, f.ID)
			} else if lasts(f, now) {
				users[f.ID] = true
			}
			return nil
		})
		n += uint64(len(users))
		return err
	})
	return n, err
}

// readStanding is [lists.read] without the removals, and without the additions that the removals undo. The order may differ.
func (l *lists) readStanding(title string, take func(*source.Found) error) error {
	list := l.byTitle[title]
	if list == nil {
		return nil
	}
	if !list.removes {
		return l.read(title, take)
	}
	return l.eachPartition(title, func(read reading) error {
		removals := map[string]int{} // by user: the removals that are yet to come
		err := read(func(f *source.Found) error {
			if f.Remove {
				removals[f.ID]++
			}
			return nil
		})
		if err != nil {
			return err
		}
		return read(func(f *source.Found) error {
			if f.Remove {
				removals[f.ID]--
			}
			if f.Remove || removals[f.ID] > 0 {
				return nil
			}
			f.Segment = title
			return take(f)
		})
	})
}

// reading calls take with some records, in the order of the source.
type reading func(take func(*source.Found) error) error

// eachPartition divides the records of a segment by their users, so that the users of one partition fit into memory.
func (l *lists) eachPartition(title string, visit func(reading) error) error {
	partitions, seed := newLists(), maphash.MakeSeed()
	defer partitions.spool.Close()
	count := l.byTitle[title].records/partitionRecords + 1
	err := l.read(title, func(f *source.Found) error {
		f.Segment = strconv.FormatUint(maphash.String(seed, f.ID)%count, 10)
		return partitions.add(f)
	})
	for keys := partitions.spool.Keys(); len(keys) > 0 && err == nil; keys = keys[1:] {
		err = visit(func(take func(*source.Found) error) error { return partitions.read(keys[0], take) })
	}
	return err
}
