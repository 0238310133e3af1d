package memberlists

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/semaphore"

	"headcount/internal/audience"
	"headcount/internal/wait"
	"headcount/pg/pglayout"
	"headcount/pg/pgurl"
)

// The bounds of one node. The time limits matter because a snapshot keeps PostgreSQL from renewing rows in place.
const (
	pagesMax = 64 // including the pages that wait

	waitMax   = 5 * time.Second  // for the copy; also for a new connection, and for a lock
	pageMax   = 30 * time.Second // also for a stream to begin
	streamMax = 15 * time.Minute
	stallMax  = 30 * time.Second // for a stream's reader to take one batch

	// The pause between two looks at the copy doubles. As a rule, the copy is only a flush behind.
	pauseMin = 5 * time.Millisecond
	pauseMax = 100 * time.Millisecond
)

// Errors of [Database.List].
var (
	ErrAfter  = errors.New(`the parameter after is not a user ID: give the value of "next" from the previous page`)
	ErrBusy   = errors.New("this node is serving too many member lists at once: ask again, or ask another node")
	ErrBehind = errors.New("PostgreSQL has not caught up")
)

// Database is a node's connections for lists, which are separate from the copy's. Any goroutine may use it.
type Database struct {
	pool           *pgurl.Pool
	pages, streams *semaphore.Weighted // limit the lists of each kind
	stallMax       time.Duration

	ctx  context.Context // of the streams
	stop context.CancelFunc
}

// listing has limits in case this node hangs.
var listing = pgurl.Tx{Snapshot: true, Settings: map[string]string{
	"statement_timeout":                   strconv.FormatInt(streamMax.Milliseconds(), 10),
	"idle_in_transaction_session_timeout": strconv.FormatInt(2*stallMax.Milliseconds(), 10),
}}

// Open returns the connections for lists. It does not connect, so PostgreSQL need not be up. For budget and guard, see
// [pgurl.PoolOptions].
func Open(url string, budget *pgurl.Budget, guard func() string) (*Database, error) {
	limits := pgurl.Limits{Connect: waitMax, Lock: waitMax, Statement: pageMax}
	pool, err := pgurl.OpenPool(url, pgurl.PoolOptions{Limits: limits, Budget: budget, Purpose: pgurl.ForLists, IdleMax: time.Minute, Guard: guard})
	if err != nil {
		return nil, err
	}
	db := &Database{pool: pool, pages: semaphore.NewWeighted(pagesMax), stallMax: stallMax}
	db.streams = semaphore.NewWeighted(db.streamsMax())
	db.ctx, db.stop = context.WithCancel(context.Background())
	return db, nil
}

// streamsMax leaves half of the connections to pages. A stream whose client has disconnected keeps its place until PostgreSQL has
// sorted it.
func (db *Database) streamsMax() int64 { return int64(db.pool.Stat().MaxConns() / 2) }

// Close breaks off all lists, and waits for their connections.
func (db *Database) Close() {
	db.stop()
	db.pool.Close()
}

// Start begins a transaction with a snapshot, which the caller rolls back.
func (db *Database) Start(ctx context.Context) (pgx.Tx, error) {
	tx, err := db.pool.Start(ctx, listing)
	return tx, db.pool.Recover(err)
}

// Stage says how far the copying of some writes to PostgreSQL has come.
type Stage string

// The stages.
const (
	Off         Stage = "off"         // nothing is copied
	Unavailable Stage = "unavailable" // the database cannot be read, or has a gap
	Behind      Stage = "behind"
	Changing    Stage = "changing" // the database has the writes, except in large segments that are being emptied or replaced
	Copied      Stage = "copied"
)

// Copy returns how far the cluster with this incarnation has been copied to the database.
func (db *Database) Copy(ctx context.Context, incarnation string) (has pglayout.Copy, _ error) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	tx, err := db.Start(ctx)
	if err != nil {
		return has, err
	}
	defer pgurl.End(tx.Rollback)
	return pglayout.ReadCopy(ctx, tx, incarnation)
}

// Judge decides whether a PostgreSQL snapshot is recent enough for a list. It returns the cluster's [View] if so, and otherwise
// an [ErrBehind] to ask for a later snapshot. If that error is from [Lacking], the view is valid too.
type Judge func(context.Context, pglayout.Progress) (View, error)

// List is a page, or a stream that has yet to be read.
type List struct {
	Age     time.Duration // it may lack the members who were added in this time
	Differs bool          // it may lack others too: see [Query.AllowIncomplete]. The end of a stream may set it

	IDs  []string // of a page
	More bool     // there are more users after IDs

	allowIncomplete bool
	stream          *stream
	cursor          *cursor // of the stream
	format          Format
}

// List returns the members that match q, as a page or, if q.Limit is 0, as a stream. It reads from the first PostgreSQL
// snapshot in which judge accepts the copy cursors of the cluster with this incarnation. Cancelling ctx does not stop a
// stream that List has returned.
func (db *Database) List(ctx context.Context, q Query, incarnation string, judge Judge) (*List, error) {
	if !utf8.ValidString(q.After) || strings.ContainsRune(q.After, 0) {
		return nil, ErrAfter
	}
	limit := db.pages
	if q.Limit == 0 {
		limit = db.streams
	}
	if !limit.TryAcquire(1) {
		return nil, ErrBusy
	}
	ctx, cancel := context.WithTimeout(ctx, pageMax)
	defer cancel()
	defer context.AfterFunc(db.ctx, cancel)()

	var v View
	l := &List{allowIncomplete: q.AllowIncomplete}
	tx, err := db.await(ctx, l, incarnation, q.Expr.Operands, func(p pglayout.Progress) (err error) {
		v, err = judge(ctx, p)
		return err
	})
	if err != nil {
		limit.Release(1)
		return nil, err
	}
	l.Age = v.Age
	release := func() {
		pgurl.End(tx.Rollback)
		limit.Release(1)
	}
	s, err := newSelection(ctx, tx, q, v)
	if err == nil {
		err = cmp.Or(l.admit(s.checkQuarantine(ctx)), l.admit(v.Doubt))
	}
	if err == nil && q.Limit > 0 {
		err = s.page(ctx, l)
	} else if err == nil {
		l.stream, err = db.newStream(ctx, s, l, release)
	}
	if l.stream == nil {
		release()
	}
	if errors.Is(db.pool.Recover(err), context.DeadlineExceeded) || isSlow(err) {
		return nil, errors.New("PostgreSQL has not found the page in time: ask for fewer users, or for all with format=csv")
	} else if err != nil {
		return nil, err
	}
	return l, nil
}

// await returns a snapshot that judge accepts, or after waitMax one that the list admits. It holds no connection between its
// attempts.
func (db *Database) await(ctx context.Context, l *List, incarnation string, operands audience.Operands, judge func(pglayout.Progress) error) (pgx.Tx, error) {
	for began, pause := time.Now(), pauseMin; ; pause = min(2*pause, pauseMax) {
		isLast := time.Since(began) > waitMax
		var has pglayout.Copy
		tx, err := db.Start(ctx)
		if err == nil {
			has, err = pglayout.ReadCopy(ctx, tx, incarnation)
		}
		switch {
		case hasState(err, undefinedTable):
			err = fmt.Errorf("%w: it has no tables yet", ErrBehind)
		case pglayout.LacksSeat(err): // as for a moment after a start, or a restore of the database
			err = fmt.Errorf("%w: this cluster does not own the database, because another cluster may be using it", ErrBehind)
		case tx == nil:
			return nil, fmt.Errorf("PostgreSQL cannot be read: ask again, and see headcount status: %w", err)
		case len(has.Gaps) > 0:
			err = l.admit(ErrGap)
		}
		if err == nil {
			err = judge(has.Progress)
		}
		if isLast {
			err = l.admit(err)
		}
		if err == nil {
			err = RequireWhole(ctx, tx, operands)
		}
		if err == nil {
			return tx, nil
		} else if tx != nil {
			pgurl.End(tx.Rollback)
		}
		if !errors.Is(err, ErrBehind) {
			return nil, db.pool.Recover(err)
		}
		if !isLast {
			wait.Pause(ctx, pause)
		}
		if isLast || ctx.Err() != nil {
			return nil, fmt.Errorf("%w; ask again, and see headcount status", err)
		}
	}
}
