package pgsink

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/internal/feed"
	"headcount/internal/wait"
)

// slice is a run of entries for one flush. A connection keeps one of PostgreSQL's processors busy, and waits for
// one page at a time. So a large batch is cut into slices that are written at once, but committed in order:
//
//	slice 1   cursor a -> b, all rows ........ COMMIT
//	slice 2   early rows ............................ cursor b -> c, late rows, COMMIT
//	slice 3   early rows ............................................................ cursor c -> d, late rows, COMMIT
//
// Early rows are those of users who are in no slice before. They neither wait for the locks of those slices nor
// depend on their outcome. Whatever is committed is thus the same as if the slices were written one after the other,
// and each moves the cursor by compare-and-set like any flush.
//
// Slices by key would need no late rows, but the cursor could not say what PostgreSQL has between their commits.
type slice struct {
	index       uint64 // of its last entry
	rows        int    // that its entries have in the outbox
	effect      folded
	early, late folded // the effect again, for all slices but the first
	steps       []feed.Step
	events      statement // of the steps, once the cursor is before the first slice
}

// slice cuts a batch without changes of whole segments into up to n slices of about the same size. If many users
// recur, it returns a single one, in which their rows fold.
func (b batch) slice(n int) []slice {
	if n == 1 {
		return []slice{{index: b.index(), rows: b.rows(), effect: fold(b.records), steps: b.steps()}}
	}
	var all []slice
	before := make(map[string]bool, len(b.records))
	rows, late := 0, 0
	for rest := b; len(rest.entries) > 0; n-- {
		var first batch
		first, rest = rest.cut(rest.share(n))
		s := first.slice(1)[0]
		if len(all) > 0 {
			s.early, s.late = s.effect.apart(before)
		}
		for _, r := range s.effect.inOrder() {
			for _, id := range r.ids {
				before[id] = true
			}
		}
		all, rows, late = append(all, s), rows+s.effect.len(), late+s.late.len()
	}
	if late > rows/4 {
		return b.slice(1)
	}
	return all
}

// share returns how many entries have one nth of the records: at least one.
func (b batch) share(n int) int {
	records := 0
	for i, e := range b.entries {
		if records += e.records; n > 1 && records*n >= len(b.records) {
			return i + 1
		}
	}
	return len(b.entries)
}

// apart separates the rows of some users from those of the others.
func (f folded) apart(users map[string]bool) (others, theirs folded) {
	others.erases, theirs.erases = f.erases.apart(users)
	others.deletes, theirs.deletes = f.deletes.apart(users)
	others.puts, theirs.puts = f.puts.apart(users)
	theirs.suppressions, theirs.chunks = f.suppressions, f.chunks // they are written with the cursor
	return others, theirs
}

func (r rows) apart(users map[string]bool) (others, theirs rows) {
	others.op, theirs.op = r.op, r.op
	for i, id := range r.ids {
		to := &others
		if users[id] {
			to = &theirs
		}
		to.take(r, i)
	}
	return others, theirs
}

// connections returns how many the next batch may use: the run's share of the node's.
func (r *run) connections() int {
	if !r.overlaps.isDue() {
		return 1
	}
	return max(r.sink.o.Connections/max(int(r.sink.behind.Load()), 1), 1)
}

func (r *run) setBehind(behind bool) {
	switch {
	case behind && !r.behind:
		r.sink.behind.Add(1)
	case r.behind && !behind:
		r.sink.behind.Add(-1)
	}
	r.behind = behind
}

// writeSlices moves the cursor over the slices. Overlapping is only an attempt: if it fails for any reason, what is
// left is written one slice after the other, which also finds refused rows, and is fenced if a COMMIT took effect
// without an answer.
func (r *run) writeSlices(ctx context.Context, cursor place, all []slice) error {
	steps := make([][]feed.Step, len(all))
	for i, s := range all {
		steps[i] = s.steps
	}
	events, err := r.events(ctx, cursor, steps...)
	if err != nil {
		return err
	}
	for i := range all {
		all[i].events = events[i]
	}
	write := r.writeSlice
	if r.renewsPages(ctx, all[0].effect.puts) {
		write = r.writeRenewing
	} else if len(all) > 1 && r.connections() >= len(all) {
		done, err := r.overlap(ctx, cursor, all)
		if done == 0 {
			return err
		}
		cursor, all = place(all[done-1].index), all[done:]
	}
	for _, s := range all {
		if err := write(ctx, cursor, s); err != nil {
			return err
		}
		cursor = place(s.index)
	}
	return nil
}

func (r *run) writeSlice(ctx context.Context, cursor place, s slice) error {
	begun := time.Now()
	refused, err := r.write(ctx, flush{from: cursor, to: place(s.index), entry: s.index, work: s.effect, events: s.events})
	if err == nil {
		r.flushed(s.index, s.rows, refused, begun)
	}
	return err
}

// overlap writes the slices at once, and returns how many are known to be committed. The error is that of the first.
func (r *run) overlap(ctx context.Context, cursor place, all []slice) (done int, err error) {
	ahead, stop := context.WithCancelCause(ctx)
	var writing sync.WaitGroup
	defer wait.For(&writing)
	defer stop(nil)
	turns, outcomes := make([]chan struct{}, len(all)), make([]chan error, len(all))
	for i := 1; i < len(all); i++ {
		turns[i], outcomes[i] = make(chan struct{}), make(chan error, 1)
		f := r.own(flush{from: place(all[i-1].index), to: place(all[i].index), work: all[i].late, events: all[i].events})
		writing.Go(func() {
			err := r.sink.writeAhead(ahead, cursor, all[i].early, turns[i], f)
			if err != nil {
				stop(err) // the others may hold the lock that the first one waits for
			}
			outcomes[i] <- err
		})
	}
	if err := r.writeSlice(ctx, cursor, all[0]); err != nil {
		r.keepSerial(ctx, err)
		return 0, err
	}
	for done = 1; done < len(all); done++ {
		begun := time.Now()
		close(turns[done])
		if <-outcomes[done] != nil {
			r.keepSerial(ctx, context.Cause(ahead))
			return done, nil
		}
		r.flushed(all[done].index, all[done].rows, 0, begun)
	}
	r.overlaps.succeeded()
	return done, nil
}

// keepSerial takes one connection for a while, unless the reason has nothing to do with overlapping.
func (r *run) keepSerial(ctx context.Context, reason error) {
	if ctx.Err() != nil || isFenced(reason) || errors.Is(reason, errFenced) {
		return
	}
	r.overlaps.failed()
	if said, ok := refusal(reason); ok { // a trigger's message may have the ID
		reason = errors.New("PostgreSQL refuses a row with SQLSTATE " + said.Code)
	}
	r.logger.Info("flushes cannot overlap; the copy uses one connection for a while", "reason", reason)
}

// errNoTurn ends a deadlock that PostgreSQL cannot see, because one of the two waits in this process. Flushes
// that are slow but go on are no such thing.
var errNoTurn = errors.New("an earlier flush makes no progress: it may be waiting for a row that a trigger of a later one has locked")

// writeAhead writes the early rows, waits for its turn, and does the flush in the same transaction. since is the
// cursor before the first slice.
func (s *Sink) writeAhead(ctx context.Context, since place, early folded, turn <-chan struct{}, f flush) error {
	begun := time.Now()
	p, err := s.newPipeline(ctx, f)
	if err != nil {
		return err
	}
	defer p.close()

	// The early rows are right only on top of everything before the first slice.
	var found place
	p.batch.Queue(sqlPeekCursor, f.stream.Incarnation, int32(f.stream.Shard)).QueryRow(func(row pgx.Row) error { return row.Scan(&found) })
	if err := p.send(ctx); err != nil {
		return err
	}
	if found < since || found > f.from {
		return errFenced
	}
	if err := p.add(ctx, early); err != nil {
		return err
	}
	if err := p.send(ctx); err != nil {
		return err
	}

	const looks = 10
	pause := max(s.o.LockTimeout, time.Since(begun)) / 2 / looks
	for seen, still := f.trips.Load(), 0; still < looks; still++ {
		select {
		case <-turn:
			return p.commit(ctx, f)
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
		if trips := f.trips.Load(); trips != seen {
			seen, still = trips, 0
		}
	}
	return errNoTurn
}
