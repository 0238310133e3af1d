package pgsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"headcount/internal/feed"
	"headcount/internal/wait"
)

// errTrimmed: entries that we had not flushed have left the outbox. Recovery tells whether
// another leader flushed them or PostgreSQL was set back.
var errTrimmed = errors.New("the outbox was trimmed past the cursor")

// errIdle: there has been nothing to flush for a while.
var errIdle = errors.New("nothing to flush")

// firstIdleCheck comes sooner than a session's later ones: after a failure it shows, where
// nothing is left to flush, that PostgreSQL works again.
const firstIdleCheck = time.Second

// idlePeek is how often an idle stream looks whether PostgreSQL was set back. The shards that were split from it may
// be busy, and copy nothing until it has noticed.
const idlePeek = 5 * time.Second

// run copies one outbox for as long as one leadership lasts. It is a series of sessions:
// a session begins by reading the cursor and ends with the first failure of any kind.
type run struct {
	sink     *Sink
	stream   Stream
	outbox   Outbox
	forks    []Fork
	hashKey  [16]byte // see [hashing]
	logger   *slog.Logger
	pause    backoff
	failures failureLog
	gap      Gap // reported, while the cursor is still before it
	ahead    Gap // reported, while the cursor is still beyond the log

	watches  feed.Watches // of the session
	acks     *acker       // of the session
	checkDue time.Time    // see checkCursor
	behind   bool         // it counts in [Sink.behind]

	tookBack bool // the cursor, from beyond the log
	shared   bool // it was beyond the log again: somebody else moves the cursor too

	// rowsMax bounds a batch, and a statement: FlushRowsMax, or less while PostgreSQL is too
	// slow for that.
	rowsMax int

	overlaps shortcut // see [slice]
	inserts  shortcut // see [pipeline.tryInsert]
	renewals shortcut // see [run.writeRenewing]

	hasDrafts atomic.Bool // see [sqlHasDrafts]; as of the session's cursor or later
	written   time.Time   // of the cursor, while there is an [aside]

	trips atomic.Int64 // that its flushes have made to PostgreSQL: see [errNoTurn]
}

// Run copies the outbox to PostgreSQL until ctx ends, which is when this node stops leading
// the shard. It then returns nil, after its goroutines; a flush in flight is cut off, and
// the next leader finds out what became of it. No failure of PostgreSQL or of the outbox
// makes it return; it returns an error for a Stream that cannot have a cursor. forks are those of a
// cluster that was restored, the latest first.
func (s *Sink) Run(ctx context.Context, st Stream, ob Outbox, forks ...Fork) error {
	if err := st.check(); err != nil {
		return fmt.Errorf("copy to PostgreSQL: %w", err)
	}
	logger := s.o.Logger.With("shard", st.Shard)
	r := &run{
		sink: s, stream: st, outbox: ob, forks: forks, logger: logger,
		pause:    backoff{min: s.o.BackoffMin, max: s.o.BackoffMax},
		failures: failureLog{logger: logger},
		rowsMax:  s.o.FlushRowsMax,
	}
	if cluster, ok := ob.(hashing); ok {
		r.hashKey = cluster.HashKey()
	}
	if st.Shard == retentionShard {
		var retaining sync.WaitGroup
		retaining.Go(func() { s.expireSuppressions(ctx, logger) })
		retaining.Go(func() { s.keepConverted(ctx) })
		retaining.Go(func() { s.scrubDrafts(ctx, logger) })
		if s.o.Retention > 0 {
			retaining.Go(func() { s.retain(ctx, logger) })
		}
		defer wait.For(&retaining)
	}
	s.stats.run(st, 1)
	defer s.stats.run(st, -1)
	for {
		err := r.session(ctx)
		if ctx.Err() != nil {
			return nil
		}
		r.fail(Explain(err))
		r.pause.wait(ctx)
	}
}

// session returns with the first failure, never with nil.
func (r *run) session(ctx context.Context) error {
	cursor, err := r.recoverCursor(ctx)
	if err != nil {
		return err
	}
	r.gap, r.ahead = Gap{}, Gap{}
	r.sink.stats.reached(r.stream, cursor.Index())
	defer r.setBehind(false)

	r.acks = newAcker(r.outbox, r.sink, r.logger)
	r.acks.flushed(cursor.Index(), 0)
	if err := r.acks.ack(ctx); err != nil { // before the first flush: see Outbox.Reach
		return fmt.Errorf("%w: acknowledge the cursor: %w", errOutbox, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	var acking, preparing sync.WaitGroup
	acking.Go(func() { r.acks.run(ctx) })
	defer wait.For(&acking)
	defer wait.For(&preparing)
	defer cancel()

	r.checkDue = time.Now()
	idle := min(idlePeek, r.sink.o.IdleCheck)
	work, err := prepared{}, errLarge
	if cursor >= 0 {
		work, err = r.prepare(ctx, cursor.Index(), r.limits(), min(firstIdleCheck, idle))
	}
	for {
		if err == nil && work.changes != nil {
			work, err = r.resolve(ctx, cursor, *work.changes)
		}
		if err == errLarge {
			if cursor, err = r.setAside(ctx, cursor); err != nil {
				return err
			}
			work, err = r.prepare(ctx, cursor.Index(), r.limits(), idle)
			continue
		}
		if err == errIdle {
			r.setBehind(false)
			if err := r.checkCursor(ctx, cursor); err != nil {
				return err
			}
			work, err = r.prepare(ctx, cursor.Index(), r.limits(), idle)
			continue
		}
		if err != nil {
			return err
		}
		// While PostgreSQL works on a large batch, the next one is prepared. After a small
		// one there is no hurry: the next grows meanwhile, in the outbox.
		var next prepared
		early := work.rows >= r.rowsMax/2
		r.setBehind(early)
		after, limits := work.index, r.limits()
		prepare := func() { next, err = r.prepare(ctx, after, limits, idle) }
		if early {
			preparing.Go(prepare)
		}
		if err := r.flush(ctx, cursor, work); err != nil {
			return err
		}
		cursor = place(after)
		if !early {
			prepare()
		}
		preparing.Wait()
		work = next
	}
}

// prepared is what is to be done for a batch: slices or changes. The batch itself is not kept while
// PostgreSQL works, so that the garbage collector need not scan it.
type prepared struct {
	index   uint64 // of the batch
	rows    int    // that were in it
	slices  []slice
	changes *batch // it changes whole segments, so its effect depends on what PostgreSQL has: see [run.resolve]
}

// limits are those of a batch.
type limits struct{ rows, connections int }

func (r *run) limits() limits { return limits{r.rowsMax, r.connections()} }

// prepare takes a batch that follows the cursor and computes its effect. It waits for one,
// but not longer than idle: [errIdle].
func (r *run) prepare(ctx context.Context, cursor uint64, l limits, idle time.Duration) (prepared, error) {
	b, err := r.next(ctx, cursor, l.rows, idle)
	switch {
	case err != nil:
		return prepared{}, err
	case b.changesSegments():
		return prepared{changes: &b}, nil
	}
	return r.plan(ctx, b, l, nil), nil
}

// plan is for a batch without changes of whole segments. A small one shows that one connection keeps up.
// changed are the segments whose changes [run.expand] has turned into its rows.
func (r *run) plan(ctx context.Context, b batch, l limits, changed []string) prepared {
	if len(b.records) < l.rows/2 || b.fillsDraft(changed) { // chunks need no more
		l.connections = 1
	}
	slices := b.slice(l.connections)
	if len(slices) == 1 {
		slices[0].effect = r.withChunks(ctx, slices[0].effect)
	}
	return prepared{index: b.index(), rows: b.rows(), slices: slices}
}

// resolve prepares the first entries of a batch that changes whole segments, once the cursor is before it: or [errLarge].
func (r *run) resolve(ctx context.Context, cursor place, b batch) (prepared, error) {
	expanded, err := r.expand(ctx, cursor, b)
	if err != nil || len(expanded.entries) == 0 {
		return prepared{}, cmp.Or(err, errLarge)
	}
	return r.plan(ctx, expanded, r.limits(), b.changedSegments()), nil
}

// checkCursor makes sure, while there is nothing to flush, that PostgreSQL works and has not
// been set back. It only reads, but for one write every [Options.IdleCheck].
func (r *run) checkCursor(ctx context.Context, cursor place) error {
	if time.Now().Before(r.checkDue) {
		if found, err := r.peekCursor(ctx, r.stream.Shard); err != nil {
			return fmt.Errorf("read the cursor: %w", err)
		} else if found == cursor {
			return nil
		}
	}
	r.checkDue = time.Now().Add(r.sink.o.IdleCheck)
	found, err := r.readCursor(ctx)
	switch {
	case err != nil:
		return err
	case found != cursor:
		return errFenced
	}
	r.sink.stats.reached(r.stream, cursor.Index())
	r.works()
	return nil
}

func (r *run) flush(ctx context.Context, cursor place, work prepared) error {
	if r.sink.feed.Lacks(r.watches) { // a database that was set back to before that watch would not fence the flush
		return errFenced
	}
	return r.writeSlices(ctx, cursor, work.slices)
}

// flushed notes that PostgreSQL has committed everything up to an index.
func (r *run) flushed(index uint64, rows, refused int, begun time.Time) {
	r.sink.stats.flushed(r.stream, index, rows, refused, time.Since(begun))
	r.acks.flushed(index, rows)
}

// write does a flush of this stream, and fits the next ones to how long it takes.
func (r *run) write(ctx context.Context, f flush) (refused int, err error) {
	begun := time.Now()
	refused, err = r.sink.write(ctx, r.own(f))
	if err != nil {
		r.shrinkIfSlow(err)
		return 0, err
	}
	r.works()
	r.pause.reset()
	r.resize(time.Since(begun))
	return refused, nil
}

// own fills in what all flushes of the run share.
func (r *run) own(f flush) flush {
	f.stream, f.rowsMax, f.inserts, f.trips, f.hashKey, f.watches = r.stream, r.rowsMax, &r.inserts, &r.trips, r.hashKey, r.watches.Revision
	f.stamp, f.hasDrafts = r.sink.feed.Facts().Stamp, r.hasDrafts.Load()
	return f
}

func (r *run) shrinkIfSlow(err error) {
	if tooSlow(err) { // PostgreSQL did answer when the cursor was read
		r.rowsMax = max(min(r.rowsMax, pieceRows)/2, 1)
	}
}

// resize fits the next batches to how long one took. A statement that is too slow costs its
// whole time limit, so they double only if that leaves room. And a flush that takes long
// although none of its statements does, because many rows are refused, should be committed
// in smaller parts.
func (r *run) resize(took time.Duration) {
	switch limit := r.sink.statementMax(); {
	case took < limit/4:
		r.rowsMax = min(2*r.rowsMax, r.sink.o.FlushRowsMax)
	case took > limit:
		r.rowsMax = max(r.rowsMax/2, 1)
	}
}

// works notes that PostgreSQL takes the outbox.
func (r *run) works() {
	r.sink.stats.works(r.stream)
	r.failures.over()
}

// fail draws the conclusions from a session's end.
func (r *run) fail(err error) {
	r.sink.stats.failed(r.stream, err)
	switch {
	case errors.Is(err, errFenced), errors.Is(err, errTrimmed):
		r.logger.Info("the cursor is not where it was left; reading it again", "reason", err)
		return
	case schemaMissing(err):
		r.sink.schema.forget()
	}
	if !errors.Is(err, errOutbox) {
		r.sink.pool.Reset() // the remedy may be a setting of the role, which only new connections get
	}
	r.failures.note(err)
}

// failureLog logs a lasting failure when it begins, once a minute, and when it is over.
type failureLog struct {
	logger *slog.Logger
	since  time.Time // zero: none
	logged time.Time
	count  int
}

func (f *failureLog) note(err error) {
	now := time.Now()
	if f.since.IsZero() {
		f.since = now
	}
	f.count++
	if now.Sub(f.logged) < time.Minute {
		return
	}
	f.logged = now
	f.logger.Warn("PostgreSQL does not take the outbox; trying again", "error", err,
		"failures", f.count, "since", f.since.Format(time.RFC3339))
}

func (f *failureLog) over() {
	if f.since.IsZero() {
		return
	}
	f.logger.Info("PostgreSQL takes the outbox again", "after", time.Since(f.since).Round(time.Millisecond), "failures", f.count)
	*f = failureLog{logger: f.logger}
}
