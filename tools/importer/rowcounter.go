package importer

import (
	"context"
	"sync/atomic"
	"time"

	"headcount/client"
	"headcount/internal/wait"
)

// An erasure must go ahead whatever happens to PostgreSQL, so all of its counts together have only so much time.
const (
	countRowsMin     = 5 * time.Second
	countRowsPerUser = 100 * time.Microsecond
)

// rowCounter counts the rows of users before they are erased. The copy deletes them later, and tells nobody how many they were.
// After one failure it asks no more, and has no total. Any goroutine may use it.
type rowCounter struct {
	headcount *client.Client
	deadline  time.Time
	earlier   client.Version // the writes from before the erasure, so that no count waits for the erasures themselves

	rows   atomic.Int64
	failed atomic.Bool
}

func newRowCounter(ctx context.Context, headcount *client.Client, users int64) *rowCounter {
	deadline := time.Now().Add(countRowsMin + time.Duration(users)*countRowsPerUser)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	found, err := headcount.Remains(ctx, nil)
	c := &rowCounter{headcount: headcount, deadline: deadline, earlier: found.Version}
	c.failed.Store(err != nil || found.Version.String() == "") // without PostgreSQL, or from a node of 0.7.0
	return c
}

// add counts the rows of some users, and returns which users have any.
func (c *rowCounter) add(ctx context.Context, ids []string) map[string]bool {
	ctx, cancel := context.WithDeadline(ctx, c.deadline)
	defer cancel()
	for !c.failed.Load() {
		switch found, err := c.headcount.Remains(ctx, ids, client.AtLeast(c.earlier)); {
		case err == nil && found.Rows != nil:
			c.rows.Add(*found.Rows)
			withRows := make(map[string]bool, len(found.Remaining))
			for _, id := range found.Remaining {
				withRows[id] = true
			}
			return withRows
		case err == nil && (found.Stage == client.CopyBehind || found.Stage == client.CopyChanging):
			wait.Pause(ctx, askRowsEvery)
		default:
			c.failed.Store(true)
		}
	}
	return nil
}

// total returns nil unless the rows of all users were counted.
func (c *rowCounter) total() *int64 {
	if c.failed.Load() {
		return nil
	}
	return new(c.rows.Load())
}
