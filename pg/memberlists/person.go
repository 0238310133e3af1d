package memberlists

import (
	"bytes"
	"context"
	"errors"
	"io"

	"headcount/internal/audience"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// wholeBytes is the size up to which a [Person] is read at once, and needs no place among the streams.
const wholeBytes = 256 << 10

// Person is all that one snapshot of the database has about a user, as a JSON object with an array for each of the [sections].
type Person struct {
	First []byte        // all of it if Rest is nil
	Rest  io.ReadCloser // it returns [io.EOF] only after the last byte; the caller closes it
}

// Person searches the first snapshot in which judge accepts the copy cursors of the cluster with this incarnation. judge
// returns an [ErrBehind] to ask for a later one. Cancelling ctx does not stop [Person.Rest].
func (db *Database) Person(ctx context.Context, id []byte, incarnation string, judge func(context.Context, pglayout.Progress) error) (Person, error) {
	if !db.pages.TryAcquire(1) {
		return Person{}, ErrBusy
	}
	defer db.pages.Release(1)
	ctx, cancel := context.WithTimeout(ctx, pageMax)
	defer cancel()
	defer context.AfterFunc(db.ctx, cancel)()

	noTitle := audience.Segments("") // the rows of a segment that a recovery has left half replaced are held like any others
	tx, err := db.await(ctx, new(List), incarnation, noTitle, func(p pglayout.Progress) error { return judge(ctx, p) })
	if err != nil {
		return Person{}, err
	}
	var first bytes.Buffer
	var isWhole bool
	s, err := newSearch(ctx, tx, id)
	for err == nil && !isWhole && first.Len() < wholeBytes {
		isWhole, err = s.advance(ctx, &first)
	}
	if err == nil && !isWhole && db.streams.TryAcquire(1) {
		return Person{first.Bytes(), db.startStream(s.advance, func() {
			pgurl.End(tx.Rollback)
			db.streams.Release(1)
		})}, nil
	}
	pgurl.End(tx.Rollback)
	switch {
	case errors.Is(db.pool.Recover(err), context.DeadlineExceeded):
		return Person{}, errors.New("PostgreSQL has not answered in time: ask again, and see headcount status")
	case err != nil:
		return Person{}, err
	case !isWhole:
		return Person{}, ErrBusy
	}
	return Person{First: first.Bytes()}, nil
}
