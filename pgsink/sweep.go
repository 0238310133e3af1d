package pgsink

import (
	"context"
	"fmt"
	"slices"
	"time"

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
// of members, too many for one transaction. So each part has steps, and the job says how many of them are done:
//
//	1  the rows before the change are written
//	2  the segment is made equal to the one that takes its place, by writing only what differs; one that is emptied is done then
//	3  the members of that other segment are deleted
//
// Steps 2 and 3 list what is to be done, and take a transaction for every piece of that. After a failure, such a step
// begins again with what is left. Its first transaction puts the cursor inside the entry, so a snapshot that has part of
// a segment shows that.
//
// Earlier releases deleted all members in step 2, and put the new ones in step 3. Either can go on with the work of the other.
type sweep struct {
	*aside
	job   pglayout.Job
	entry uint64 // its index
	time  int64  // of the entry
	all   int    // steps
}

const (
	partSteps = 3
	sweepRows = 5_000 // a segment with more is changed by a sweep, and not within a flush

	// Other writes wait for a piece, and a row takes ten times as long if PostgreSQL must read the disk.
	sweepPieceTime = 500 * time.Millisecond
	sweepPieceMin  = 500
	sweepPieceMax  = 20_000
)

// fitPiece returns the size of the next pieces, when the slowest of the last ones has taken so long.
func fitPiece(rows int, took time.Duration) int {
	fitting := int(time.Duration(rows) * sweepPieceTime / max(took, sweepPieceTime/2))
	return min(max(fitting, sweepPieceMin), sweepPieceMax)
}

// start begins the sweep of a job, which has these records of its entry.
func (a *aside) start(ctx context.Context, j pglayout.Job, entry batch) {
	s := &sweep{aside: a, job: j, entry: j.Entry, time: entry.entries[0].time}
	a.started[j.Entry] = true
	a.sweeps.Go(func() error { return s.work(ctx, split(entry.records)) })
}

func (s *sweep) work(ctx context.Context, parts []part) error {
	changes, after := parts[:len(parts)-1], parts[len(parts)-1].rows
	s.all = len(changes)*partSteps + 1
	if len(after) == 0 && len(changes) > 0 {
		s.all = (len(changes)-1)*partSteps + changes[len(changes)-1].steps()
	}
	for i, p := range changes {
		if err := s.change(ctx, i*partSteps, p); err != nil {
			return err
		}
	}
	if s.job.Through == 0 {
		return s.writeRows(ctx, s.all, after)
	}
	return nil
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
	mayLack := !s.overtakes && s.job.Steps == before+2 // an earlier release may have done step 2
	if s.job.Steps <= before && len(p.rows) > 0 {
		if err := s.writeRows(ctx, before+1, p.rows); err != nil {
			return err
		}
	}
	if s.job.Steps <= before+1 {
		if err := s.write(ctx, before+1, nil, s.quarantine(sqlQuarantineEmpty, p.change.Segment)); err != nil {
			return err
		}
		op, finally := feed.Empty, statement{}
		if p.change.Op == fsm.OpReplace {
			op, finally = feed.Replace, s.quarantine(sqlQuarantineRename, p.change.Segment, p.change.With)
		}
		if err := s.members(ctx, before+2, title, with, finally, func(all members) (f folded, steps []feed.Step) {
			now := s.sink.feed.Facts().Now
			for _, m := range all {
				if isRenewal := m.had > max(now, s.time) && m.expiry > m.had; !isRenewal {
					steps = s.watches.Append(steps, feed.Step{Op: op, ID: m.id, Segment: title, Time: s.time, Expiry: max(m.expiry, 0)})
				}
			}
			f.deletes, f.puts = all.rows(title)
			f.puts.exact = true
			return f, steps
		}); err != nil {
			return err
		}
	}
	if s.job.Steps > before+2 || p.change.Op != fsm.OpReplace {
		return nil
	}
	return s.members(ctx, before+3, with, "", statement{}, func(all members) (f folded, steps []feed.Step) {
		f.deletes, _ = all.rows(with)
		for _, m := range all {
			if steps = s.watches.Append(steps, feed.Step{Op: feed.Empty, ID: m.id, Segment: with, Time: s.time}); mayLack {
				steps = s.watches.Append(steps, feed.Step{Op: feed.Replace, ID: m.id, Segment: title, Time: s.time, Expiry: m.had})
				f.puts.add(fsm.OpPut, m.id, title, m.had)
			}
		}
		return f, steps
	})
}

// members does a step with the members in which a segment differs from another, or from none.
func (s *sweep) members(ctx context.Context, step int, title, other string, finally statement, effect func(members) (folded, []feed.Step)) error {
	s.sink.stats.waits(s.stream, "a segment is being emptied or replaced")
	if err := s.dropChunks(ctx, step, title); err != nil {
		return err
	}
	list, err := newMemberList(s.sink.o.Dir)
	if err != nil {
		return fmt.Errorf("%w: list a segment's members: %w", errOutbox, err)
	}
	defer list.close()
	if err := s.readMembers(ctx, title, other, list); err != nil {
		return fmt.Errorf("list a segment's members: %w", err)
	}
	if err := list.rewind(); err != nil {
		return fmt.Errorf("%w: list a segment's members: %w", errOutbox, err)
	}
	for size := sweepPieceMin; list.left > 0; {
		s.sink.stats.waits(s.stream, fmt.Sprintf("a segment is being emptied or replaced: %d rows are left", list.left))
		_, rowsMax := s.look()
		pieces, err := list.deal(deals, min(rowsMax, size))
		if err != nil {
			return fmt.Errorf("%w: read the list of a segment's members: %w", errOutbox, err)
		}
		var slowest time.Duration
		for _, piece := range pieces {
			var begun time.Time
			if err := s.write(ctx, step-1, func() (folded, []feed.Step) {
				begun = time.Now()
				return effect(slices.DeleteFunc(piece, func(m member) bool { return s.erased[m.id] > s.entry }))
			}, statement{}); err != nil {
				return err
			}
			slowest = max(slowest, time.Since(begun))
		}
		size = fitPiece(size, slowest)
	}
	return s.write(ctx, step, nil, finally)
}

func (s *sweep) writeRows(ctx context.Context, done int, rows []fsm.Record) error {
	return s.write(ctx, done, func() (folded, []feed.Step) {
		rows = slices.DeleteFunc(rows, func(r fsm.Record) bool { return s.erased[text(r.ID)] > s.entry })
		return fold(rows), appendSteps(nil, s.watches, s.time, rows...)
	}, statement{})
}

// write does a flush with which so many steps are done. Its effect, if it has one, is computed when its turn has come.
func (s *sweep) write(ctx context.Context, done int, effect func() (folded, []feed.Step), finally statement) error {
	s.lock()
	defer s.unlock()
	f := flush{entry: s.entry, finally: finally}
	var steps []feed.Step
	if effect != nil {
		f.work, steps = effect()
	}
	if s.job.Steps = done; done == s.all {
		s.job.Through = s.entry
	}
	return s.commitJob(ctx, s.job, f, steps)
}

// What the quarantine has of a segment changes with it, so that nobody puts back what was ended. A
// deletion that PostgreSQL refused stays there: the row does too.
const (
	sqlQuarantineEmpty = `
DELETE FROM quarantine WHERE incarnation = ANY($1::text[]) AND shard = $2 AND segment = $3 AND op = 'put'`

	sqlQuarantineRename = `
UPDATE quarantine SET segment = $3 WHERE incarnation = ANY($1::text[]) AND shard = $2 AND segment = $4`
)

func (s *sweep) quarantine(sql string, titles ...any) statement {
	incarnations := []string{s.stream.Incarnation}
	for _, fork := range s.forks {
		incarnations = append(incarnations, fork.Incarnation)
	}
	return statement{sql, append([]any{incarnations, int32(s.stream.Shard)}, titles...)}
}
