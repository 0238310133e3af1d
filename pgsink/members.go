package pgsink

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/internal/draft"
	"headcount/internal/pgurl"
)

// members are of one segment, and sorted by ID.
type members []member

// member is one in which a segment differs from what it is to be.
type member struct {
	id          string
	had, expiry int64 // of its row, and the one that it is to get; -1: none
}

// rows returns what gives the members their expiries in a segment.
func (all members) rows(segment string) (deletes, puts rows) {
	for _, m := range all {
		if m.expiry < 0 {
			deletes.add(fsm.OpDelete, m.id, segment, 0)
		} else {
			puts.add(fsm.OpPut, m.id, segment, m.expiry)
		}
	}
	return deletes, puts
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
	head := binary.AppendVarint(binary.AppendVarint(l.out.AvailableBuffer(), m.had), m.expiry)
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

// deal takes the next members, and deals them in turn to up to so many pieces of up to rowsMax.
func (l *memberList) deal(piecesMax, rowsMax int) ([]members, error) {
	pieces := make([]members, min(piecesMax, (l.left+rowsMax-1)/rowsMax))
	for i := range min(len(pieces)*rowsMax, l.left) {
		had, _ := binary.ReadVarint(l.in)
		expiry, _ := binary.ReadVarint(l.in)
		length, err := binary.ReadUvarint(l.in)
		if err != nil {
			return nil, err
		}
		id := make([]byte, length)
		if _, err := io.ReadFull(l.in, id); err != nil {
			return nil, err
		}
		pieces[i%len(pieces)] = append(pieces[i%len(pieces)], member{text(id), had, expiry})
		l.left--
	}
	for _, piece := range pieces {
		slices.SortFunc(piece, func(a, b member) int { return cmp.Compare(a.id, b.id) })
	}
	return pieces, nil
}

const (
	// Somebody else may have written an expiry that has a fraction or is infinite.
	sqlExpiry  = `floor(date_part('epoch', greatest('epoch', least(expired_segment, '294276-01-01 UTC'))))::bigint`
	sqlMembers = `SELECT id, ` + sqlExpiry + ` FROM users WHERE segment = $1`

	sqlAllMembers = `SELECT id, ` + sqlExpiry + `, -1 FROM users WHERE segment = $1 AND $2::text = ''`

	// sqlDifferences returns them in the order of the rows in the table, so that each page is written at one time. The
	// hash makes sorting fast if IDs begin alike.
	sqlDifferences = `
SELECT id, max(had), max(expiry) FROM (
    SELECT id, ctid, ` + sqlExpiry + `, -1 FROM users WHERE segment = $1
    UNION ALL SELECT id, NULL, -1, ` + sqlExpiry + ` FROM users WHERE segment = $2 %s
) AS k (id, place, had, expiry) GROUP BY hashtext(id), id HAVING max(had) <> max(expiry) ORDER BY min(place), id`

	sqlAlsoDrafted = `UNION ALL SELECT id, NULL, -1, expiry FROM (` + sqlDrafted + `) AS drafted`

	sqlPeekWritten = `SELECT coalesce(max(index), 0), coalesce(max(updated_at), 'epoch') FROM headcount_cursor WHERE incarnation = $1 AND shard = $2`
)

// beginListing begins a transaction that reads segments as they are with the cursor at a place. The caller rolls it back.
//
// The flush that follows compares the cursor too. But PostgreSQL may have been behind while it was read, and have been
// refilled since by another leader.
func (r *run) beginListing(ctx context.Context, at place) (pgx.Tx, error) {
	// Right after millions of rows were deleted, PostgreSQL takes the segment for larger than it is. The cost that the
	// first setting gives to a query without an index would have that compiled.
	return r.begin(ctx, at, pgurl.Tx{Settings: map[string]string{"enable_seqscan": "off", "jit": "off"}})
}

// beginReading is beginListing for a job, which may read its snapshot for long while others write.
func (a *aside) beginReading(ctx context.Context) (pgx.Tx, error) {
	a.lock()
	defer a.unlock()
	return a.begin(ctx, a.at, pgurl.Tx{Snapshot: true, Unlimited: true, Settings: byWholeLists})
}

func (r *run) begin(ctx context.Context, at place, kind pgurl.Tx) (tx pgx.Tx, err error) {
	err = r.sink.roundTrip(ctx, func(ctx context.Context) error {
		if tx, err = r.sink.pool.Start(ctx, kind); err != nil {
			return err
		}
		var found place
		var written time.Time
		err = tx.QueryRow(ctx, sqlPeekWritten, r.stream.Incarnation, int32(r.stream.Shard)).Scan(&found, &written)
		if err == nil && (found != at || !r.written.IsZero() && !written.Equal(r.written)) {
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

// readMembers adds the members of this shard to the list in which a segment differs from another, or from none.
func (s *sweep) readMembers(ctx context.Context, title, other string, to *memberList) error {
	titles := []any{title, other}
	for i := range titles {
		err := s.sink.roundTrip(ctx, func(ctx context.Context) error { return s.sink.queryRow(ctx, `SELECT $1::text`, titles[i]).Scan(nil) })
		if unstorable(err) { // no row has that title
			titles[i] = ""
		} else if err != nil {
			return err
		}
	}
	sql, also := sqlAllMembers, ""
	if s.hasDrafts.Load() && draft.Is(other) {
		also = sqlAlsoDrafted
	}
	if titles[1] != "" {
		sql = fmt.Sprintf(sqlDifferences, also)
		select {
		case s.sink.sorting <- struct{}{}:
			defer func() { <-s.sink.sorting }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	tx, err := s.beginReading(ctx)
	if err != nil {
		return err
	}
	defer pgurl.End(tx.Rollback)
	var m member
	return stream(ctx, tx, sql, titles, []any{&m.id, &m.had, &m.expiry}, func() error {
		if s.outbox.Owns(s.entry, []byte(m.id)) {
			to.add(m)
		}
		return nil
	})
}
