package feed

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Op is what a [Step] does. Its value is that of the column headcount_changes.what for the event that it is named by.
type Op string

// The ops.
const (
	Put     Op = "entered"
	Remove  Op = "removed"
	Empty   Op = "emptied"
	Replace Op = "replaced" // the membership gets the step's expiry, even an earlier one or none
	Erase   Op = "erased"   // it has no segment

	expire Op = "expired"
)

// Step is what a log entry does to one membership or one user.
type Step struct {
	Op           Op
	ID, Segment  string
	Time, Expiry int64
	Held         bool // its segment's timers wait for it, so the horizon does not concern it
}

// Append appends s to a list if the step's segment is watched. It appends an erasure if any segment has ever been watched.
func (w Watches) Append(to []Step, s Step) []Step {
	if w.numbers[s.Segment] != 0 || s.Op == Erase && w.Revision != 0 {
		return append(to, s)
	}
	return to
}

type key struct{ id, segment string }

type membership struct {
	key
	expiry int64 // 0: no member. If it is after all steps, the row's may be later still
	due    int64 // of its timer; 0: none
	named  bool  // by an event

	touched, told bool // within one call of Record
}

// Replay turns steps into events.
type Replay struct {
	watches Watches
	state   state
	users   map[string][]*membership // the users who are erased
	keys    map[key]*membership
	all     []*membership // the values of keys
	last    Step
}

const (
	// The segments in which erased users may be members, and those in which events name them or may soon.
	sqlTraces = `
SELECT k.id, found.* FROM unnest($1::text[]) AS k (id), LATERAL (
    SELECT segment, true FROM headcount_changes WHERE id = k.id
    UNION SELECT (SELECT segment FROM headcount_watches WHERE number = watch), due > 0 FROM headcount_timers WHERE id = k.id
    UNION SELECT (SELECT segment FROM headcount_watches WHERE segment = u.segment), false FROM users AS u WHERE id = k.id
) AS found WHERE segment IS NOT NULL`

	// The row is read only if the timer does not tell enough.
	sqlMemberships = `
SELECT coalesce(t.due, 0), coalesce(CASE
    WHEN t.due = 0 OR t.due > $3 THEN t.due
    WHEN t.due > 0 OR w.seeding IS NOT NULL THEN greatest(t.due,
        (SELECT expiry FROM headcount_expiry(k.id, w.segment) AS expiry WHERE t.due > 0 OR expiry > w.since))
    END, 0)
FROM unnest($1::text[], $2::bigint[]) WITH ORDINALITY AS k (id, watch, place)
LEFT JOIN headcount_watches AS w ON w.number = k.watch
LEFT JOIN LATERAL (SELECT due FROM headcount_timers WHERE id = k.id AND watch = k.watch LIMIT 1) AS t ON true
ORDER BY k.place`
)

// Begin starts a [Replay] of one or more steps, and finds the memberships that the steps depend on. Call [Replay.Read] next.
// During both calls, the shard's cursor must be just before the steps.
func (w Watches) Begin(ctx context.Context, tx pgx.Tx, steps []Step) (_ *Replay, err error) {
	r := &Replay{watches: w, users: map[string][]*membership{}, keys: make(map[key]*membership, len(steps)), last: steps[len(steps)-1]}
	if r.state, err = readState(ctx, tx); err != nil {
		return nil, err
	}
	r.state.bucket = max(r.state.bucket, 1) // the tables may be gone: the next statement says so
	var erased []string
	for _, s := range steps {
		if s.Op == Erase {
			erased, r.users[s.ID] = append(erased, s.ID), nil
		}
	}
	for _, s := range steps {
		if s.Op != Erase {
			r.membership(key{s.ID, s.Segment})
		}
	}
	for ids := range slices.Chunk(erased, pieceRows) {
		var k key
		var named bool
		rows, _ := tx.Query(ctx, sqlTraces, ids)
		if _, err := pgx.ForEachRow(rows, []any{&k.id, &k.segment, &named}, func() error {
			m := r.membership(k)
			m.named = m.named || named
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (r *Replay) membership(k key) *membership {
	m := r.keys[k]
	if m == nil {
		m = &membership{key: k}
		r.keys[k] = m
		r.all = append(r.all, m)
		if theirs, erased := r.users[k.id]; erased {
			r.users[k.id] = append(theirs, m)
		}
	}
	return m
}

// Read divides the replay's memberships into equal parts, and loads the timers of the part with the given number, counted from 0.
// The parts may be read concurrently.
func (r *Replay) Read(ctx context.Context, tx pgx.Tx, part, parts int) error {
	all := r.all[part*len(r.all)/parts : (part+1)*len(r.all)/parts]
	var ids []string
	var watches []int64
	for _, m := range all {
		ids, watches = append(ids, m.id), append(watches, r.watches.numbers[m.segment])
	}
	var due, expiry int64
	rows, _ := tx.Query(ctx, sqlMemberships, ids, watches, r.ended(r.last))
	_, err := pgx.ForEachRow(rows, []any{&due, &expiry}, func() error {
		if len(all) == 0 {
			return errors.New("the table headcount_watches has a number twice: delete one of the rows")
		}
		all[0].due, all[0].expiry = due, expiry
		all = all[1:]
		return nil
	})
	return err
}

func (r *Replay) time(s Step) int64 {
	if s.Held {
		return s.Time
	}
	return max(s.Time, r.state.horizon)
}

// ended returns the latest expiry that is no longer counted at a step.
func (r *Replay) ended(s Step) int64 { return r.time(s) / r.state.bucket * r.state.bucket }

// Record turns the next steps, at least one, into events, and returns the [Recording] that ends their flush.
func (r *Replay) Record(steps []Step, now int64) *Recording {
	e := events{Replay: r}
	for _, s := range steps {
		if s.Op != Erase {
			e.apply(r.keys[key{s.ID, s.Segment}], s)
			continue
		}
		for _, m := range r.users[s.ID] {
			if e.apply(m, Step{Op: Remove, Time: s.Time}); m.named {
				e.tell(m, Erase, r.time(s))
			}
		}
	}
	var ids []string
	var watches, dues []int64
	ended := r.ended(steps[len(steps)-1])
	for _, m := range e.touched {
		if m.due <= ended || m.due > m.expiry { // the maintainer may have moved a timer that is due, or deleted it
			m.due = m.expiry
			ids, watches, dues = append(ids, m.id), append(watches, r.watches.numbers[m.segment]), append(dues, m.due)
		}
		m.touched, m.told = false, false
	}
	earliest := r.time(steps[0])
	if steps[0].Held {
		earliest = math.MaxInt64
	}
	return &Recording{
		earliest: earliest, writes: len(e.ids)+len(ids) > 0,
		arguments: []any{now, earliest, e.ids, e.segments, e.whats, e.ats, e.guards, ids, watches, dues},
	}
}

// events are the events of one flush, by column.
type events struct {
	*Replay
	ids, segments, whats []string
	ats, guards          []int64
	touched              []*membership
}

func (e *events) apply(m *membership, s Step) {
	if !m.touched {
		m.touched, e.touched = true, append(e.touched, m)
	}
	ended, bucket := e.ended(s), e.state.bucket
	if m.expiry > 0 && m.expiry <= ended {
		e.tell(m, expire, (m.expiry+bucket-1)/bucket*bucket)
		m.expiry = 0
	}
	expiry := s.Expiry
	if expiry <= ended || s.Op == Put && expiry <= s.Time {
		expiry = 0
	}
	if s.Op == Put {
		expiry = max(expiry, m.expiry)
	}
	switch {
	case m.expiry == 0 && expiry > 0:
		e.tell(m, Put, e.time(s))
	case m.expiry > 0 && expiry == 0:
		e.tell(m, s.Op, e.time(s))
	}
	m.expiry = expiry
}

func (e *events) tell(m *membership, what Op, at int64) {
	var guard int64
	if !m.told && what != Put && what != Erase {
		guard = e.watches.numbers[m.segment]
	}
	m.told, m.named = true, true
	e.ids, e.segments, e.whats = append(e.ids, m.id), append(e.segments, m.segment), append(e.whats, string(what))
	e.ats, e.guards = append(e.ats, at), append(e.guards, guard)
}

// SQLHold ends a transaction that begins to hold segments. None of their timers goes off after it.
const SQLHold = `SELECT FROM headcount_lock_feed()`

// SQLRaise goes before every statement that adds events, and takes [Facts.Stamp]. Their stamps are then greater than those
// of events that the database has lost, whatever its clock says.
const SQLRaise = `UPDATE headcount_feed SET head_stamp = $1 FROM headcount_lock_feed() AS f WHERE f.head_stamp < $1`

// SQLGap ends a transaction that has found events to be lost. No cursor is valid after it.
const SQLGap = `
UPDATE headcount_feed SET head = f.head + 1, head_stamp = headcount_stamp(f.head_stamp),
    tail = f.head + 1, tail_stamp = headcount_stamp(f.head_stamp), tail_is_gap = true
FROM headcount_lock_feed() AS f`
