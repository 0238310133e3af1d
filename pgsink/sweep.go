package pgsink

import (
	"context"
	"fmt"

	"headcount/fsm"
	"headcount/internal/feed"
	"headcount/internal/pglayout"
)

// part is a piece of an entry: rows, and then a change of a whole segment.
type part struct {
	rows   []fsm.Record
	change fsm.Record // none in the last part
}

// split cuts an entry after each change of a whole segment.
func split(records []fsm.Record) (parts []part) {
	begin := 0
	for i, r := range records {
		if r.Op == fsm.OpEmpty || r.Op == fsm.OpReplace {
			parts = append(parts, part{records[begin:i], r})
			begin = i + 1
		}
	}
	return append(parts, part{rows: records[begin:]})
}

// sweep works off an entry that changes whole segments and that [run.expand] does not take. These may have millions
// of members, too many for one transaction. So each part has steps, and the cursor says how many of them are done:
//
//	1  the rows before the change are written
//	2  the segment's members are deleted; one that is emptied is done then
//	3  the members of the segment that takes its place are renamed
//
// Steps 2 and 3 take a transaction for every sweepRows members, each fenced by the cursor like a
// flush. After a failure, such a step begins again with the members that are left. The first transaction puts
// the cursor inside the entry even if step 1 had no rows, so a snapshot that has part of a segment shows that.
type sweep struct {
	*run
	entry   uint64 // its index
	time    int64  // of the entry
	at      place  // of the cursor
	done    int    // steps, of all parts
	all     int    // steps: the last one moves the cursor over the entry
	refused int    // rows
}

const (
	partSteps = 3
	sweepRows = 5_000 // a tenth of a second for PostgreSQL
)

// sweep moves the cursor over the entry and returns how many rows PostgreSQL refused.
func (r *run) sweep(ctx context.Context, at place, work prepared) (refused int, err error) {
	s, parts := &sweep{run: r, entry: work.index, time: work.time, at: at, done: at.Steps(work.index)}, work.parts
	defer r.sink.stats.waits(r.stream, "")
	changes, after := parts[:len(parts)-1], parts[len(parts)-1].rows
	s.all = len(changes)*partSteps + 1
	if len(after) == 0 {
		s.all = (len(changes)-1)*partSteps + changes[len(changes)-1].steps()
	}
	for i, p := range changes {
		if err := s.change(ctx, i*partSteps, p); err != nil {
			return 0, err
		}
	}
	if s.done < s.all {
		err = s.writeRows(ctx, s.all, after)
	}
	return s.refused, err
}

func (p part) steps() int {
	if p.change.Op == fsm.OpReplace {
		return 3
	}
	return 2
}

// change does what is left of a part, before which there are so many steps.
func (s *sweep) change(ctx context.Context, before int, p part) error {
	title, with := text(p.change.Segment), text(p.change.With)
	if s.done <= before && len(p.rows) > 0 {
		if err := s.writeRows(ctx, before+1, p.rows); err != nil {
			return err
		}
	}
	if s.done <= before+1 {
		end := func(m members) (folded, []feed.Step, error) {
			steps, err := s.ending(ctx, p.change, m)
			return folded{deletes: m.ended(title)}, steps, err
		}
		if err := s.members(ctx, before+2, title, end, s.quarantine(p.change)); err != nil {
			return err
		}
	}
	if s.done <= before+2 && p.change.Op == fsm.OpReplace {
		rename := func(m members) (folded, []feed.Step, error) {
			return folded{deletes: m.ended(with), puts: m.put(title)}, appendRenaming(nil, s.watches, s.time, p.change, m...), nil
		}
		return s.members(ctx, before+3, with, rename, statement{})
	}
	return nil
}

// members does the same to all members of a segment, with which so many steps are done.
func (s *sweep) members(ctx context.Context, done int, title string, effect func(members) (folded, []feed.Step, error), quarantine statement) error {
	s.sink.stats.waits(s.stream, "a segment is being emptied or replaced")
	list, err := newMemberList(s.sink.o.Dir)
	if err != nil {
		return fmt.Errorf("%w: list a segment's members: %w", errOutbox, err)
	}
	defer list.close()
	if err := s.readMembers(ctx, title, list); err != nil {
		return fmt.Errorf("list a segment's members: %w", err)
	}
	if err := list.rewind(); err != nil {
		return fmt.Errorf("%w: list a segment's members: %w", errOutbox, err)
	}
	connections := s.sink.pool.Stat().NewConnsCount()
	for first := true; ; first = false {
		m, err := list.next(min(s.rowsMax, sweepRows))
		if err != nil {
			return fmt.Errorf("%w: read the list of a segment's members: %w", errOutbox, err)
		}
		work, steps, err := effect(m)
		if err != nil {
			return err
		}
		if list.left == 0 && !first && s.sink.pool.Stat().NewConnsCount() != connections {
			// A standby may have taken over that lacks earlier pieces. The cursor does not count them.
			return s.members(ctx, done, title, effect, quarantine)
		}
		if list.left == 0 {
			return s.write(ctx, done, flush{work: work, finally: quarantine}, steps)
		}
		s.sink.stats.waits(s.stream, fmt.Sprintf("a segment is being emptied or replaced: %d rows are left", list.left))
		if err := s.write(ctx, done-1, flush{work: work}, steps); err != nil {
			return err
		}
	}
}

func (s *sweep) writeRows(ctx context.Context, done int, rows []fsm.Record) error {
	return s.write(ctx, done, flush{work: fold(rows)}, appendSteps(nil, s.watches, s.time, rows...))
}

// write does a flush with which so many steps are done.
func (s *sweep) write(ctx context.Context, done int, f flush, watched []feed.Step) error {
	if len(watched) > 0 {
		if err := s.sink.roundTrip(ctx, func(ctx context.Context) error {
			return s.sink.queryRow(ctx, sqlCursorWritten, s.stream.Incarnation, int32(s.stream.Shard)).Scan(&f.written)
		}); err != nil {
			return fmt.Errorf("read the cursor: %w", err)
		}
	}
	events, err := s.events(ctx, s.at, watched)
	if err != nil {
		return err
	}
	f.from, f.to, f.entry, f.events = s.at, s.at, s.entry, events[0]
	switch {
	case done == s.all:
		f.to = place(s.entry)
	case done > s.done:
		f.to = pglayout.Inside(s.entry, done)
	}
	refused, err := s.run.write(ctx, f)
	s.at, s.done, s.refused = f.to, done, s.refused+refused
	return err
}

// What the quarantine has of a segment changes with it, so that nobody puts back what was ended. A
// deletion that PostgreSQL refused stays there: the row does too.
const (
	sqlQuarantineEmpty = `
DELETE FROM quarantine WHERE incarnation = ANY($1::text[]) AND shard = $2 AND segment = $3 AND op = 'put'`

	sqlQuarantineReplace = `
WITH ended AS (DELETE FROM quarantine WHERE incarnation = ANY($1::text[]) AND shard = $2 AND segment = $3 AND op = 'put')
UPDATE quarantine SET segment = $3 WHERE incarnation = ANY($1::text[]) AND shard = $2 AND segment = $4`
)

func (s *sweep) quarantine(change fsm.Record) statement {
	incarnations := []string{s.stream.Incarnation}
	for _, fork := range s.forks {
		incarnations = append(incarnations, fork.Incarnation)
	}
	arguments := []any{incarnations, int32(s.stream.Shard), change.Segment}
	if change.Op == fsm.OpReplace {
		return statement{sqlQuarantineReplace, append(arguments, change.With)}
	}
	return statement{sqlQuarantineEmpty, arguments}
}
