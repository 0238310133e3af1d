package writer

import (
	"errors"
	"maps"

	"github.com/jackc/pgx/v5"
)

// A trigger of the operator may derive a row from all memberships of a user, or judge one by the others. If two of those were
// written at once, neither transaction would see the other's. So once a trigger is seen to read or write a table, the rows of a
// user keep the order of the log, for the rest of the leadership. A trigger that uses no table cannot tell the difference.

var errTriggersUseTables = errors.New("a trigger reads or writes a table")

// sqlTriggersUseTables judges by the locks of the transaction. Some of our own statements read users too, so a read counts only
// if that table has a trigger of the operator.
const sqlTriggersUseTables = `SELECT EXISTS (SELECT FROM pg_locks AS l JOIN pg_class AS c ON c.oid = l.relation
WHERE l.pid = pg_backend_pid() AND c.relkind IN ('r', 'f', 'm') AND c.relname NOT LIKE 'headcount\_%'
  AND c.relnamespace <> 'pg_catalog'::regnamespace
  AND CASE l.mode
    WHEN 'RowExclusiveLock' THEN coalesce(pg_partition_root(c.oid), c.oid) NOT IN ('users'::regclass, 'quarantine'::regclass)
    ELSE EXISTS (SELECT FROM pg_trigger WHERE coalesce(pg_partition_root(tgrelid), tgrelid) = 'users'::regclass
      AND NOT tgisinternal AND tgenabled <> 'D' AND tgname <> 'zz_expires_by')
  END)`

// queueTriggerCheck notes whether the rows so far have made a trigger use a table, if that matters to a flush.
func (t *transaction) queueTriggerCheck(f Flush) {
	if len(f.recurring) == 0 {
		return
	}
	t.pending.Queue(sqlTriggersUseTables).QueryRow(func(row pgx.Row) error {
		var used bool
		err := row.Scan(&used)
		if used {
			t.w.triggersUseTables.Store(true)
		}
		return err
	})
}

// keepOrderOfUsers has the rows of recurring users wait for their turn, if triggers use tables.
func (w *Writer) keepOrderOfUsers(flushes []*Flush) {
	if !w.triggersUseTables.Load() {
		return
	}
	for _, f := range flushes {
		maps.Copy(f.late, f.recurring)
		f.recurring = nil
	}
}
