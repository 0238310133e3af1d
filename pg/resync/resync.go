// Package resync defines the types that the parts of `headcount resync` have in common. Package node/internal/resync does the
// work, reads PostgreSQL through a [Database] of package pgsink, and streams its [Progress] through packages api and client.
package resync

import (
	"context"

	"headcount/fsm"
	"headcount/pg/pglayout"
)

// Mark is the point in each shard's log that the database must have reached before a resync reads it.
type Mark struct {
	Incarnation string
	HashKey     [16]byte
	Indexes     []uint64 // by shard: an entry that has something for PostgreSQL
	Now         int64    // Unix seconds; what has expired by then is not read

	// IsPreview has the database read as it is, although another cluster owns it. Such a mark has no Indexes.
	IsPreview bool
}

// Behind is the error of a database that lacks writes from before a [Mark].
type Behind struct{ Cursors pglayout.Progress }

func (*Behind) Error() string { return "PostgreSQL does not have the whole outbox yet" }

// Database is the copy in PostgreSQL. Each method with a mark reads one snapshot, which has all writes up to that, or
// fails with a [*Behind]. None has a time limit. An error of a visitor ends the reading, and is returned.
type Database interface {
	// Progress returns the cursors of the mark's incarnation.
	Progress(ctx context.Context, at Mark) (pglayout.Progress, error)
	Flaws(ctx context.Context, at Mark) (Flaws, error)
	// Count returns the number of members by title. That is a scan without a result until its end, so another goroutine
	// calls alive about every second while the database answers.
	Count(ctx context.Context, at Mark, alive func()) (map[string]int64, error)
	// Suppressions visits the suppressions that are stored under the mark's hash key.
	Suppressions(ctx context.Context, at Mark, visit func(user fsm.UserHash, until int64) error) error
	// Lifted visits the users of whom a suppression was ever lifted, with the end of the one that they have now, or 0.
	Lifted(ctx context.Context, at Mark, visit func(user fsm.UserHash, until int64) error) error
	// Members visits the members of some segments, in any order. The visitor must not keep title or id.
	Members(ctx context.Context, at Mark, titles []string, visit func(title, id []byte, expiry int64) error) error
	// ForgetGaps deletes the notes of gaps, for a cluster that lacks the same writes. It takes [Flaws.GapNotes]; later gaps stay.
	ForgetGaps(ctx context.Context, notes string) error
	// NoteResync leaves a note by which the copy later knows whether the database has gone back to before a mark.
	NoteResync(ctx context.Context, at Mark) error
}

// Flaws counts the known reasons why a [Database] is not a complete copy of the cluster.
type Flaws struct {
	Foreign     int64 // suppressions under other hash keys
	Quarantined int64 // rows
	Gaps        int64 // shards, of any cluster, whose cursor was moved over writes that the database had lost

	OtherSamples bool // all clusters that have copied to it had another hash key

	GapNotes string // tells those gaps from any other
}
