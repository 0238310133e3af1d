// Package resync has what the parts of `headcount resync` share. Package node does the work, reads PostgreSQL through
// a [Database] of package pgsink, and streams its [Progress] through packages api and client.
package resync

import (
	"context"
	"errors"

	"headcount/fsm"
)

// Mark is a moment in the life of a cluster.
type Mark struct {
	Incarnation string
	HashKey     [16]byte
	Indexes     []uint64 // by shard: an entry that has something for PostgreSQL
	Now         int64    // Unix seconds; what has expired by then is not read
}

// ErrBehind says that the database lacks writes from before a [Mark].
var ErrBehind = errors.New("PostgreSQL does not have the whole outbox yet")

// Database is the copy in PostgreSQL. Each method reads one snapshot, which has all writes up to a mark, or fails with
// [ErrBehind]. None has a time limit. An error of a visitor ends the reading, and is returned.
type Database interface {
	Survey(ctx context.Context, at Mark) (Survey, error)
	// Suppressions visits those under the mark's hash key.
	Suppressions(ctx context.Context, at Mark, visit func(user fsm.UserHash, until int64) error) error
	// Members visits those of a segment. The visitor must not keep id.
	Members(ctx context.Context, at Mark, title string, visit func(id []byte, expiry int64) error) error
}

// Survey is what a [Database] holds.
type Survey struct {
	Segments    map[string]int64 // members, by title
	Foreign     int64            // suppressions under other hash keys
	Quarantined int64            // rows
}
