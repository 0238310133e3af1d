package writer

import (
	"errors"
	"maps"

	"github.com/jackc/pgx/v5"
)

// A trigger of the operator may derive a row from all memberships of a user. If two of those were written at once, neither
// transaction would see the other's. So once a trigger is seen to write to another table, the rows of a user keep the order of
// the log, for the rest of the leadership.

var errTriggersWrite = errors.New("a trigger writes to another table")

const sqlWritesElsewhere = `SELECT EXISTS (SELECT FROM pg_locks AS l JOIN pg_class AS c ON c.oid = l.relation
WHERE l.pid = pg_backend_pid() AND l.mode = 'RowExclusiveLock' AND c.relkind IN ('r', 'f') AND c.relname NOT LIKE 'headcount\_%'
  AND coalesce(pg_partition_root(c.oid), c.oid) NOT IN ('users'::regclass, 'quarantine'::regclass))`

// queueTriggerCheck notes whether the rows so far have made a trigger write, if that matters to a flush.
func (t *transaction) queueTriggerCheck(f Flush) {
	if len(f.recurring) == 0 {
		return
	}
	t.pending.Queue(sqlWritesElsewhere).QueryRow(func(row pgx.Row) error {
		var writes bool
		err := row.Scan(&writes)
		if writes {
			t.w.triggersWrite.Store(true)
		}
		return err
	})
}

// keepOrderOfUsers has the rows of recurring users wait for their turn, if triggers write.
func (w *Writer) keepOrderOfUsers(flushes []*Flush) {
	if !w.triggersWrite.Load() {
		return
	}
	for _, f := range flushes {
		maps.Copy(f.late, f.recurring)
		f.recurring = nil
	}
}
