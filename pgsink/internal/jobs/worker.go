package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/pg/feed"
	"headcount/pg/pglayout"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/diff"
	"headcount/pgsink/internal/drafts"
	"headcount/pgsink/internal/writer"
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
		if r.Op.IsWholeSegment() {
			parts = append(parts, part{records[begin:i], r})
			begin = i + 1
		}
	}
	return append(parts, part{rows: records[begin:]})
}

// worker works off an entry that changes large segments. These may have millions
// of members, too many for one transaction. So each part has steps, and the job says how many of them are done:
//
//	1  the rows before the change are written
//	2  the segment is made equal to the one that takes its place, by writing only what differs; one that is emptied is done then
//	3  the members of that other segment are deleted
//
// Steps 2 and 3 list what is to be done, and take a transaction for every piece of that. After a failure, such a step
// begins again with what is left. The cursor is inside the entry meanwhile, so a snapshot that has part of
// a segment shows that.
//
// Earlier releases deleted all members in step 2, and put the new ones in step 3. Either release can continue the other's
// work.
type worker struct {
	o     *Options
	turns *turns
	job   pglayout.Job
	time  int64 // of the entry
	steps int   // in all

	newChunks *diff.Chunks // that step 2 has just found, so that step 3 need not read them again; may be nil
}

// The steps of a part.
const (
	rowsWritten = 1 + iota
	segmentChanged
	otherEmptied
	partSteps = otherEmptied
)

// Other writes wait for a piece, and a row takes ten times as long if PostgreSQL must read the disk.
const (
	pieceTime    = 500 * time.Millisecond
	pieceRowsMin = 500
	pieceRowsMax = 100_000
	pieceChunks  = 64
)

// fitPiece returns the size of the next pieces, from the size of the last pieces and the time that the slowest took.
func fitPiece(rows int, took time.Duration) int {
	fitting := int(time.Duration(rows) * pieceTime / max(took, pieceTime/2))
	return min(max(fitting, pieceRowsMin), pieceRowsMax)
}

func (w *worker) run(ctx context.Context, records []fsm.Record) error {
	parts := split(records)
	changes, after := parts[:len(parts)-1], parts[len(parts)-1].rows
	w.steps = len(changes)*partSteps + rowsWritten
	if len(after) == 0 && len(changes) > 0 {
		w.steps = (len(changes)-1)*partSteps + changes[len(changes)-1].lastStep()
	}
	for i, p := range changes {
		if err := w.runPart(ctx, i*partSteps, p); err != nil {
			return &SegmentError{string(p.change.Segment), err}
		}
	}
	if w.job.Through > 0 {
		return nil
	}
	return w.writeRows(ctx, w.steps, after)
}

// SegmentError is the failure of a change to one segment. Its text has no title, because tokens that may see no titles can
// read it.
type SegmentError struct {
	Title string
	error
}

// Unwrap returns the cause.
func (e *SegmentError) Unwrap() error { return e.error }

func (p part) lastStep() int {
	if p.change.Op == fsm.OpReplace {
		return otherEmptied
	}
	return segmentChanged
}

// runPart does what is left of a part. before counts the steps of the earlier parts.
func (w *worker) runPart(ctx context.Context, before int, p part) error {
	done := w.job.Steps - before
	w.newChunks = nil
	if done < rowsWritten {
		if err := w.writeRows(ctx, before+rowsWritten, p.rows); err != nil {
			return err
		}
	}
	if done < segmentChanged {
		if err := w.changeSegment(ctx, p.change); err != nil {
			return err
		}
	}
	if done >= otherEmptied || p.change.Op != fsm.OpReplace {
		return nil
	}
	return w.emptyOther(ctx, p.change, !w.turns.overtakes && done == segmentChanged)
}

func (w *worker) writeRows(ctx context.Context, done int, rows []fsm.Record) error {
	return w.write(ctx, done, func(f *writer.Flush) {
		rows = slices.DeleteFunc(rows, func(r fsm.Record) bool { return w.isErased(batch.Text(r.ID)) })
		f.Effect, f.Steps = batch.Fold(rows), batch.AppendSteps(nil, w.o.Writer.Watches(), w.time, rows...)
	})
}

// The refused puts of the old segment go, so that nobody puts back what was ended. A refused deletion stays, as its row
// does, and follows that row to a new title.
const (
	sqlQuarantineEmpty  = `DELETE FROM quarantine WHERE incarnation = ANY($1::text[]) AND shard = $2 AND segment = $3 AND op = 'put'`
	sqlQuarantineRename = `UPDATE quarantine SET segment = $3 WHERE incarnation = ANY($1::text[]) AND shard = $2 AND segment = $4 AND op = 'delete'`
)

func (w *worker) changeSegment(ctx context.Context, change fsm.Record) error {
	title, shard := batch.Text(change.Segment), int32(w.o.Shard)
	if err := w.exec(ctx, w.job.Steps, database.SQL(sqlQuarantineEmpty, w.o.Incarnations, shard, change.Segment)); err != nil {
		return err
	}
	op, rename := feed.Empty, database.Statement{}
	if change.Op == fsm.OpReplace {
		op, rename = feed.Replace, database.SQL(sqlQuarantineRename, w.o.Incarnations, shard, change.Segment, change.With)
	}
	err := w.writeDifferences(ctx, change.Number, title, batch.Text(change.With), func(f *writer.Flush, members []diff.Member) {
		now := max(w.o.Node.Feed.Facts().Now, w.time)
		f.Effect.Puts.Exact = true
		for _, m := range members {
			if m.New == diff.Absent {
				f.Effect.Deletes.AddLocated(m.ID, title, m.Location)
			} else {
				f.Effect.Puts.Add(fsm.OpPut, m.ID, title, m.New)
			}
			if isRenewal := m.Old > now && m.New > m.Old; !isRenewal {
				w.addStep(f, feed.Step{Op: op, ID: m.ID, Segment: title, Expiry: max(m.New, 0)})
			}
		}
	})
	if err != nil {
		return err
	}
	return w.complete(ctx, change.Number, title, rename)
}

// emptyOther is step 3. With mayLack, it also puts the members into the replaced segment: an earlier release may have done step 2.
func (w *worker) emptyOther(ctx context.Context, change fsm.Record, mayLack bool) error {
	title, other := batch.Text(change.Segment), batch.Text(change.With)
	err := w.writeDifferences(ctx, change.Number, other, "", func(f *writer.Flush, members []diff.Member) {
		for _, m := range members {
			f.Effect.Deletes.AddLocated(m.ID, other, m.Location)
			w.addStep(f, feed.Step{Op: feed.Empty, ID: m.ID, Segment: other})
			if mayLack {
				f.Effect.Puts.Add(fsm.OpPut, m.ID, title, m.Old)
				w.addStep(f, feed.Step{Op: feed.Replace, ID: m.ID, Segment: title, Expiry: m.Old})
			}
		}
	})
	if err != nil {
		return err
	}
	return w.complete(ctx, change.Number, other, database.Statement{})
}

// complete ends the step that has changed a segment.
func (w *worker) complete(ctx context.Context, number uint64, title string, finally database.Statement) error {
	return w.write(ctx, w.job.Steps+1, func(f *writer.Flush) {
		f.Changes, f.Finally = []batch.Change{{Title: title, Entry: w.job.Entry, Number: number}}, finally
	})
}

func (w *worker) addStep(f *writer.Flush, step feed.Step) {
	step.Time = w.time
	f.Steps = w.o.Writer.Watches().Append(f.Steps, step)
}

// writeDifferences writes, piece by piece, the members in which a segment differs from another, or from none.
func (w *worker) writeDifferences(ctx context.Context, number uint64, title, other string, fill func(*writer.Flush, []diff.Member)) error {
	const doing = "a segment is being emptied or replaced"
	w.o.Waits(doing)
	since := w.o.Writer.Cursor.Position()
	check := func(ctx context.Context, tx pgx.Tx) error { return w.o.Writer.Cursor.Includes(ctx, tx, since) }
	segments := diff.Segments{Old: title, New: other, HasDrafts: w.o.Writer.HasDrafts() && w.newChunks == nil}
	d, err := w.o.Comparer.Compare(ctx, segments, diff.Shard{Owns: w.owns, Check: check})
	if err != nil {
		return fmt.Errorf("list the segment's members: %w", err)
	}
	defer d.Close()
	oldChunks := cmp.Or(w.newChunks, &d.OldChunks)
	w.newChunks = &d.NewChunks
	for size := min(pieceRowsMin*w.o.Writer.Connections(), pieceRowsMax); d.Left > 0; {
		w.o.Waits(fmt.Sprintf("%s: %d rows are left", doing, d.Left))
		pieces, err := d.Take(writer.Stripes, min(w.o.Writer.RowsMax(), size))
		if err != nil {
			return fmt.Errorf("read the list of the segment's members: %w", err)
		}
		var slowest time.Duration
		for _, piece := range pieces {
			took, err := w.writePiece(ctx, batch.Change{Title: title, Number: number, Midway: true}, piece, fill)
			if err != nil {
				return err
			}
			slowest = max(slowest, took)
		}
		size = fitPiece(len(pieces[0]), slowest)
	}
	return w.dropChunks(ctx, *oldChunks)
}

// writePiece divides the members among the writer's connections, and returns how long its turn took.
func (w *worker) writePiece(ctx context.Context, change batch.Change, piece []diff.Member, fill func(*writer.Flush, []diff.Member)) (took time.Duration, _ error) {
	flushRows := max(len(piece)/w.o.Writer.Connections()+1, w.o.Node.PieceRows/8) // fewer are not worth a transaction
	groups := slices.Collect(slices.Chunk(piece, flushRows))
	err := w.turns.take(func() error {
		began := time.Now()
		flushes := make([]*writer.Flush, len(groups))
		for i := range groups {
			groups[i] = slices.DeleteFunc(groups[i], func(m diff.Member) bool { return w.isErased(m.ID) })
			flushes[i] = &writer.Flush{Entry: w.job.Entry, Changes: []batch.Change{change}}
			fill(flushes[i], groups[i])
		}
		done, err := w.turns.writeJob(ctx, w.job, flushes...)
		groups, took = groups[done:], time.Since(began)
		return err
	})
	return took, err
}

// dropChunks removes the shard's members of a draft. A chunk from before a split also has members of other shards.
func (w *worker) dropChunks(ctx context.Context, chunks diff.Chunks) error {
	for numbers := range slices.Chunk(chunks.Own, pieceChunks) {
		if err := w.exec(ctx, w.job.Steps, database.SQL(drafts.SQLDrop, numbers)); err != nil {
			return err
		}
	}
	for _, number := range chunks.Shared {
		var ids []string
		read := func(tx pgx.Tx) error {
			return w.o.Node.DB.ForEach(ctx, tx, database.SQL(drafts.SQLIDs, number), []any{&ids}, func() {})
		}
		if err := w.turns.take(func() error { return w.o.Writer.Cursor.Read(ctx, read) }); err != nil {
			return err
		}
		own := slices.DeleteFunc(ids, func(id string) bool { return !w.owns([]byte(id)) })
		if err := w.exec(ctx, w.job.Steps, database.SQL(drafts.SQLRemove, number, own)); err != nil {
			return err
		}
	}
	return nil
}

func (w *worker) owns(id []byte) bool { return w.o.Outbox.Owns(w.job.Entry, id) }

// isErased reports whether an erasure has overtaken the job. The worker must hold the turn.
func (w *worker) isErased(id string) bool { return w.turns.erased.Of([]byte(id)) > w.job.Entry }

func (w *worker) exec(ctx context.Context, done int, statement database.Statement) error {
	return w.write(ctx, done, func(f *writer.Flush) { f.Finally = statement })
}

// write waits for its turn, has a flush filled, and records with it that done steps are complete.
func (w *worker) write(ctx context.Context, done int, fill func(*writer.Flush)) error {
	return w.turns.take(func() error {
		f := writer.Flush{Entry: w.job.Entry}
		fill(&f)
		w.job.Steps = done
		if done == w.steps {
			w.job.Through = w.job.Entry
		}
		_, err := w.turns.writeJob(ctx, w.job, &f)
		return err
	})
}
