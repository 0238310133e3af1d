package writer

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/jackc/pgx/v5"

	"headcount/fsm"
	"headcount/pgsink/internal/batch"
	"headcount/pgsink/internal/drafts"
)

// Erasures holds the erasures that have overtaken the jobs of a shard. The jobs must not write these users again.
//
// The shard's outbox lacks the erasures of a shard that was split off, and after a restore the erasures since the backup. So
// the database has notes of them for as long as the shard has jobs. A note is written, and read by each flush of a job, under
// the lock of the shard's cursor: once it is committed, no job touches its users.
type Erasures struct {
	hashKey [16]byte
	last    map[fsm.UserHash]uint64 // the erasing entry; a child's entries follow all of its parent's for the same users
	read    int64                   // the number of the last note
	news    map[fsm.UserHash]bool   // read during the current [Writer.WriteAll], whose flushes were built without them
}

// ErrErased says that a flush was rolled back, because it has a user whom its [Erasures] have only now learned of.
var ErrErased = errors.New("the flush was rolled back, because one of its users has been erased")

// NewErasures returns an empty set of erasures for the writer's shard.
func (w *Writer) NewErasures() *Erasures {
	return &Erasures{hashKey: w.shard.HashKey, last: make(map[fsm.UserHash]uint64)}
}

// Len returns the number of erased users in the set.
func (e *Erasures) Len() int { return len(e.last) }

// Of returns the index of the last entry that erases the user with this ID, or 0.
func (e *Erasures) Of(id []byte) uint64 {
	if len(e.last) == 0 {
		return 0
	}
	return e.last[fsm.HashUser(e.hashKey, id)]
}

// Forget drops the erasures up to and including an entry.
func (e *Erasures) Forget(passed uint64) {
	maps.DeleteFunc(e.last, func(_ fsm.UserHash, entry uint64) bool { return entry <= passed })
}

// lateKeys returns the rows that an overlapping flush writes only in its turn. For a job, these include the rows of users who
// were split off. Their new shard may be erasing them, and would deadlock with flushes that lock rows before they read its note.
func (w *Writer) lateKeys(f *Flush) map[batch.Key]bool {
	if f.Unless == nil {
		return f.late
	}
	late := make(map[batch.Key]bool)
	for _, rows := range f.Effect.InOrder() {
		for i, id := range rows.IDs {
			if key := rows.Key(i); f.late[key] || !w.shard.Owns(math.MaxUint64, []byte(id)) {
				late[key] = true
			}
		}
	}
	return late
}

// Note holds erasures in the form in which the database stores them.
type Note struct {
	For []uint32 // the shards, from the highest down, which is the order of the locks

	hashes  []string
	entries []int64
}

// Add records the erasures of a batch, and returns them as a [Note] for the database.
func (e *Erasures) Add(b batch.Batch) (n Note) {
	for entry, records := range b.All() {
		for _, r := range records {
			if r.Op == fsm.OpErase {
				hash := fsm.HashUser(e.hashKey, r.ID)
				e.last[hash] = max(e.last[hash], entry.Index)
				n.hashes, n.entries = append(n.hashes, hex.EncodeToString(hash[:])), append(n.entries, int64(entry.Index))
			}
		}
	}
	return n
}

const (
	sqlLockCursor = `SELECT FROM headcount_cursor WHERE incarnation = $1 AND shard = $2 FOR UPDATE`
	sqlAddNote    = drafts.SQLInsert + ` WHERE EXISTS (SELECT FROM headcount_cursor WHERE incarnation = $5 AND shard = $6 AND index < 0)`
	sqlReadNotes  = `SELECT number, ids, expiries FROM headcount_drafts WHERE segment = $1 AND number > $2 ORDER BY number`
	sqlDropNotes  = `DELETE FROM headcount_drafts WHERE segment = $1`
)

func notesTitle(shard uint32) string { return fmt.Sprint(drafts.NotesPrefix, shard) }

func (t *transaction) queueNote(n Note) {
	if n.hashes == nil {
		return
	}
	own := t.w.shard
	entries := append(slices.Clip(n.entries), math.MaxInt64) // or it would count as an expired chunk
	for _, shard := range n.For {
		t.pending.Queue(sqlLockCursor, own.Incarnation, int32(shard))
		t.pending.Queue(sqlAddNote, int32(own.Number), notesTitle(shard), n.hashes, entries, own.Incarnation, int32(shard))
	}
}

// readNotes adds the erasures of new notes to e, and returns [ErrErased] if the flush writes one of their users.
func (t *transaction) readNotes(ctx context.Context, e *Erasures, f Flush) error {
	news, passed := e.news, t.w.Cursor.Position().At.Index()
	t.pending.Queue(sqlReadNotes, notesTitle(t.w.shard.Number), e.read).Query(func(rows pgx.Rows) error {
		var n Note
		_, err := pgx.ForEachRow(rows, []any{&e.read, &n.hashes, &n.entries}, func() error {
			for i, text := range n.hashes[:min(len(n.hashes), len(n.entries))] {
				raw, _ := hex.DecodeString(text) // what is no hash fails next
				if hash, ok := fsm.ParseUserHash(raw); ok && uint64(n.entries[i]) > max(e.last[hash], passed) {
					e.last[hash], news[hash] = uint64(n.entries[i]), true
				}
			}
			return nil
		})
		return err
	})
	if err := t.send(ctx); err != nil || len(news) == 0 {
		return err
	}
	ids := slices.Concat(f.Effect.Puts.IDs, f.Effect.Deletes.IDs)
	for _, c := range f.Effect.Chunks {
		ids = append(ids, c.Rows.IDs...)
	}
	for _, step := range f.Steps { // its row may have been folded into an earlier flush
		ids = append(ids, step.ID)
	}
	if slices.ContainsFunc(ids, func(id string) bool { return news[fsm.HashUser(e.hashKey, []byte(id))] }) {
		return ErrErased
	}
	return nil
}
