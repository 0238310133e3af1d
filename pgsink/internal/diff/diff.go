// Package diff finds the members in which a large segment differs from the one that replaces it.
//
// PostgreSQL only reads the rows, which takes it no room. The node sorts them on its own disk. PostgreSQL cannot tell
// which shard a user belongs to, so the shards that a node leads share one scan, and each sorts only its own users.
package diff

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"hash/maphash"
	"io"
	"slices"

	"headcount/internal/disksort"
	"headcount/pgsink/internal/batch"
)

// Absent stands for the expiry of a user who is no member.
const Absent = -1

// Member is a user whose membership differs between two segments.
type Member struct {
	ID       string
	Old, New int64          // expiries
	Location batch.Location // of the old row, if there is one
}

// source says where a row is from. The rows of a user are merged in this order.
type source byte

const (
	newChunk source = iota // its expiry is Absent if the user has left
	newRow
	oldRefused // a put in the table quarantine
	oldRow     // these are read last
)

// Diff is the difference of two segments in one shard.
type Diff struct {
	Left int // members that [Diff.Take] has yet to return

	OldChunks, NewChunks Chunks

	byUser, inOrder     *disksort.Sorter
	hasOthers           bool // byUser has records, with which the old rows must be merged
	hasPuts, hasUpdates bool // among the differences
	record              []byte
}

// Chunks holds the numbers of a draft's chunks that have members of the shard.
type Chunks struct {
	Own    []int64
	Shared []int64 // these also have members of other shards
}

func newDiff(dir string) *Diff { return &Diff{byUser: disksort.New(dir), inOrder: disksort.New(dir)} }

// Close frees the files.
func (d *Diff) Close() {
	d.byUser.Close()
	d.inOrder.Close()
}

var seed = maphash.MakeSeed()

// A record of byUser has the length of an ID, the ID, a source, an order and an expiry. A record of inOrder has an ID, two
// expiries and a location.
const (
	lengthBytes   = 4
	pairBytes     = 16
	locationBytes = 8
)

func appendPair(record []byte, a, b int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(record, uint64(a)), uint64(b))
}

func cutPair(record []byte) (rest []byte, a, b int64) {
	end := len(record) - pairBytes
	return record[:end], int64(binary.BigEndian.Uint64(record[end:])), int64(binary.BigEndian.Uint64(record[end+8:]))
}

// add takes a row. order is the number of its chunk, or its location in the table.
func (d *Diff) add(id []byte, from source, order, expiry int64) error {
	if from == oldRow && !d.hasOthers {
		return d.addDifference(id, expiry, Absent, order)
	}
	d.hasOthers = true
	d.record = append(binary.BigEndian.AppendUint32(d.record[:0], uint32(len(id))), id...)
	d.record = appendPair(append(d.record, byte(from)), order, expiry)
	return d.byUser.Add(maphash.Bytes(seed, id), d.record)
}

// addDifference orders the members as their rows lie in the table, so that each page is written at one time, and new members
// last, by ID.
func (d *Diff) addDifference(id []byte, oldExpiry, newExpiry, location int64) error {
	d.Left++
	d.hasPuts = d.hasPuts || newExpiry != Absent
	d.hasUpdates = d.hasUpdates || newExpiry != Absent && oldExpiry != Absent
	d.record = binary.BigEndian.AppendUint64(appendPair(append(d.record[:0], id...), oldExpiry, newExpiry), uint64(location))
	if oldExpiry != Absent {
		return d.inOrder.Add(uint64(location), d.record)
	}
	var prefix [8]byte
	copy(prefix[:], id)
	return d.inOrder.Add(1<<63|binary.BigEndian.Uint64(prefix[:])>>1, d.record)
}

// merge finds the differences.
func (d *Diff) merge(ctx context.Context) error {
	defer d.byUser.Close()
	var user []byte // the length and the ID
	record, err := d.byUser.Next()
	for err == nil {
		user = append(user[:0], record[:len(record)-1-pairBytes]...)
		m, location := Member{Old: Absent, New: Absent}, int64(0)
		for ; err == nil && bytes.HasPrefix(record, user); record, err = d.byUser.Next() {
			switch _, order, expiry := cutPair(record); {
			case source(record[len(user)]) >= oldRefused:
				m.Old, location = max(m.Old, expiry), order
			case expiry == Absent:
				m.New = Absent
			default:
				m.New = max(m.New, expiry)
			}
		}
		if m.Old != m.New {
			if err := d.addDifference(user[lengthBytes:], m.Old, m.New, location); err != nil {
				return err
			}
		}
		err = cmp.Or(err, ctx.Err())
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// takenMax bounds the members that are in memory at once.
const takenMax = 240_000

// Take returns the next members in pieces of up to rowsMax. If rows are updated, which needs room in their pages, it distributes
// them in turn among up to piecesMax pieces. Each piece is sorted by ID, unless there are only deletions, which need no index.
func (d *Diff) Take(piecesMax, rowsMax int) ([][]Member, error) {
	if !d.hasUpdates {
		piecesMax = 1
	}
	rowsMax = min(rowsMax, takenMax/piecesMax)
	pieces := make([][]Member, min(piecesMax, (d.Left+rowsMax-1)/rowsMax))
	for i := range pieces {
		pieces[i] = make([]Member, 0, min(rowsMax, d.Left))
	}
	for i := range min(len(pieces)*rowsMax, d.Left) {
		record, err := d.inOrder.Next()
		if err != nil {
			return nil, err
		}
		end := len(record) - locationBytes
		id, oldExpiry, newExpiry := cutPair(record[:end])
		location := batch.Location(binary.BigEndian.Uint64(record[end:]))
		pieces[i%len(pieces)] = append(pieces[i%len(pieces)], Member{string(id), oldExpiry, newExpiry, location})
		d.Left--
	}
	if d.hasPuts {
		for _, piece := range pieces {
			slices.SortFunc(piece, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
		}
	}
	return pieces, nil
}
