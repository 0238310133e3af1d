package pgsink

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/pgurl"
)

// members are rows of one segment, sorted by ID.
type members []member

type member struct {
	id     string
	expiry int64
}

// ended returns the rows that delete the members from a segment.
func (all members) ended(segment string) rows {
	r := rows{op: fsm.OpDelete, ids: make([]string, len(all)), segments: make([]string, len(all))}
	for i, m := range all {
		r.ids[i], r.segments[i] = m.id, segment
	}
	return r
}

// put returns the rows that put the members into a segment.
func (all members) put(segment string) rows {
	r := all.ended(segment)
	r.op, r.expiries = fsm.OpPut, make([]int64, len(all))
	for i, m := range all {
		r.expiries[i] = m.expiry
	}
	return r
}

// memberList has the members of a segment, in a file without a name. No index of the table has them in
// an order in which they could be read a piece at a time, and a transaction that stays open to read
// them would keep the dead rows of all tables.
type memberList struct {
	file *os.File
	out  *bufio.Writer
	in   *bufio.Reader
	left int
}

func newMemberList(dir string) (*memberList, error) {
	file, err := os.CreateTemp(dir, "members-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &memberList{file: file, out: bufio.NewWriterSize(file, 1<<16), in: bufio.NewReaderSize(file, 1<<16)}, nil
}

func (l *memberList) close() { _ = l.file.Close() } // nobody needs what is in it

// add appends a member. The writer keeps an error for rewind.
func (l *memberList) add(m member) {
	head := binary.AppendUvarint(l.out.AvailableBuffer(), uint64(m.expiry))
	_, _ = l.out.Write(binary.AppendUvarint(head, uint64(len(m.id))))
	_, _ = l.out.WriteString(m.id)
	l.left++
}

// rewind ends the writing.
func (l *memberList) rewind() error {
	if err := l.out.Flush(); err != nil {
		return err
	}
	_, err := l.file.Seek(0, io.SeekStart)
	return err
}

// next returns up to rowsMax members, none at the end.
func (l *memberList) next(rowsMax int) (members, error) {
	all := make(members, min(rowsMax, l.left))
	for i := range all {
		expiry, _ := binary.ReadUvarint(l.in)
		length, err := binary.ReadUvarint(l.in)
		if err != nil {
			return nil, err
		}
		id := make([]byte, length)
		if _, err := io.ReadFull(l.in, id); err != nil {
			return nil, err
		}
		all[i] = member{text(id), int64(expiry)}
	}
	l.left -= len(all)
	slices.SortFunc(all, func(a, b member) int { return cmp.Compare(a.id, b.id) })
	return all, nil
}

// Somebody else may have written an expiry that has a fraction or is infinite.
const (
	sqlMembers = `
SELECT id, floor(extract(epoch FROM greatest('epoch', least(expired_segment, '294276-01-01 UTC'))))::bigint
FROM users WHERE segment = $1`

	sqlAllMembers  = `DECLARE members NO SCROLL CURSOR FOR` + sqlMembers
	sqlNextMembers = `FETCH 10000 FROM members` // so that each statement is short
)

// beginListing begins a transaction that reads segments as they are with the cursor at a place. The caller rolls it back.
//
// The flush that follows compares the cursor too. But PostgreSQL may have been behind while it was read, and have been
// refilled since by another leader.
func (r *run) beginListing(ctx context.Context, at place) (tx pgx.Tx, err error) {
	// Right after millions of rows were deleted, PostgreSQL takes the segment for larger than it is. The cost that the
	// first setting gives to a query without an index would have that compiled.
	kind := pgurl.Tx{Settings: map[string]string{"enable_seqscan": "off", "jit": "off"}}
	err = r.sink.roundTrip(ctx, func(ctx context.Context) error {
		if tx, err = r.sink.pool.Start(ctx, kind); err != nil {
			return err
		}
		var found place
		if err = tx.QueryRow(ctx, sqlPeekCursor, r.stream.Incarnation, int32(r.stream.Shard)).Scan(&found); err == nil && found != at {
			err = errFenced
		}
		if err != nil {
			pgurl.End(tx.Rollback)
		}
		return err
	})
	return tx, err
}

// forEachRow scans each row of a query into the targets, and then calls do.
func (s *Sink) forEachRow(ctx context.Context, tx pgx.Tx, sql string, arguments, targets []any, do func()) error {
	return s.roundTrip(ctx, func(ctx context.Context) error {
		rows, _ := tx.Query(ctx, sql, arguments...) // the rows have the error too
		_, err := pgx.ForEachRow(rows, targets, func() error {
			do()
			return nil
		})
		return err
	})
}

// readMembers adds the members that belong to this shard to the list.
func (s *sweep) readMembers(ctx context.Context, segment string, to *memberList) error {
	tx, err := s.beginListing(ctx, s.at)
	if err != nil {
		return err
	}
	defer pgurl.End(tx.Rollback)
	err = s.sink.roundTrip(ctx, func(ctx context.Context) error {
		_, err := tx.Exec(ctx, sqlAllMembers, segment)
		return err
	})
	if unstorable(err) { // no row has that title
		return nil
	}
	for more := true; more && err == nil; {
		var m member
		more = false
		err = s.sink.forEachRow(ctx, tx, sqlNextMembers, nil, []any{&m.id, &m.expiry}, func() {
			more = true
			if s.outbox.Owns(s.entry, []byte(m.id)) {
				to.add(m)
			}
		})
	}
	return err
}
