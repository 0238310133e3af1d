// Package migrate creates and changes the tables: by numbered migrations, and by converting the layout of users.
package migrate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"headcount/pgsink/internal/database"
)

// The schema versions at which a database may stay. A node does not copy to a schema that is newer than its own. So a database
// stays at one of these versions until the cluster needs more, and the copy goes on under a role that
// may not migrate. The first suppression or resync needs Suppressions, the first watch needs Feed, and the first emptying or
// replacement of a large segment needs LargeLists.
const (
	Released     = 6
	Suppressions = 7
	Feed         = 8
	LargeLists   = 9
	Newest       = LargeLists
)

// Schema is what a node knows of the database's schema. Any goroutine may use it.
type Schema struct {
	// Created, unless nil, is called when the tables of an empty database exist, before any transaction uses them. Set it before any use.
	Created func(context.Context) error

	db     database.DB
	logger *slog.Logger
	pause  time.Duration // between the transactions of a conversion
	warn   func(string)  // of a change that stops logical replication; nil: such a change is refused

	turn       *semaphore.Weighted // a lock, held by whoever migrates
	version    atomic.Int64        // the least version that the database is known to have
	expiresBy  atomic.Bool
	converting atomic.Pointer[string]
}

// New returns a Schema that knows nothing yet. A conversion pauses after each of its transactions.
func New(db database.DB, logger *slog.Logger, pause time.Duration) *Schema {
	return &Schema{db: db, logger: logger, pause: pause, turn: semaphore.NewWeighted(1)}
}

// HasExpiresBy reports whether the table users was last seen with that column.
func (s *Schema) HasExpiresBy() bool { return s.expiresBy.Load() }

// Has reports whether the database's schema was last seen at the given version or a later one.
func (s *Schema) Has(version int) bool { return s.version.Load() >= int64(version) }

// Forget discards the known version. Call it when the database may have been set back or replaced.
func (s *Schema) Forget() { s.version.Store(0) }

// sqlVersions returns the recorded version, and the latest of which a table exists.
const sqlVersions = `
SELECT (SELECT coalesce(max(version), 0) FROM headcount_schema), coalesce(max(since), 0)
FROM (VALUES ('headcount_suppressions', 7), ('headcount_feed', 8), ('headcount_drafts', 9)) AS t (name, since)
WHERE to_regclass(name) IS NOT NULL`

// Prepare makes the database ready for the copy. A dump that is loaded over a newer schema leaves the tables that it
// does not know. Their migrations are then repeated, so that such a table always proves its version.
func (s *Schema) Prepare(ctx context.Context) error {
	if err := s.Ensure(ctx, Released); err != nil {
		return err
	}
	var recorded, found int
	if err := s.db.Get(ctx, database.SQL(sqlVersions), &recorded, &found); err != nil {
		return fmt.Errorf("read the schema version: %w", err)
	}
	if s.Has(recorded + 1) {
		s.Forget()
	}
	err := s.Ensure(ctx, max(Released, found))
	if err != nil && found > recorded {
		return fmt.Errorf("%w: %w", errOlderDump, err)
	}
	return err
}

var errOlderDump = errors.New("an older dump was loaded, so migrations must be repeated (if this lasts, run headcount migrate up as the tables' owner)")

// Ensure migrates the database to the needed schema version, unless the database is known to have that version.
func (s *Schema) Ensure(ctx context.Context, needed int) error {
	if s.Has(needed) {
		return nil
	}
	return s.migrate(ctx, needed, true)
}

// Recheck is Ensure for a database that may have been set back since it was last seen.
func (s *Schema) Recheck(ctx context.Context, needed int) error { return s.migrate(ctx, needed, false) }

func (s *Schema) migrate(ctx context.Context, needed int, trusting bool) error {
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.turn.Release(1)
	if trusting && s.Has(needed) {
		return nil
	}
	version, err := Version(ctx, s.db.Config().ConnConfig)
	if err != nil {
		return err
	}
	if version < Released {
		needed = Newest
	}
	if err := s.Apply(ctx, version, needed); err != nil {
		return err
	}
	if version == 0 && s.Created != nil {
		if err := s.Created(ctx); err != nil {
			return err
		}
	}
	if version == 0 { // the table is new: see KeepConverted for all others
		if err := s.addColumn(ctx); err != nil {
			return err
		}
	}
	if _, err := s.ReadLayout(ctx); err != nil {
		return err
	}
	logStatement := func(statement string) {
		s.logger.Info("restricting access to Headcount's objects in PostgreSQL", "statement", statement)
	}
	if err := s.closePrivileges(ctx, true, logStatement); err != nil && ctx.Err() == nil {
		s.logger.Warn("privileges in PostgreSQL could not be restricted: run headcount migrate up as the owner of the tables. Copying continues", "error", err)
	}
	if err := s.checkDurability(ctx); err != nil {
		return err
	}
	if err := s.checkEncoding(ctx); err != nil {
		return err
	}
	s.version.Store(int64(max(version, needed)))
	return nil
}

// checkDurability warns of settings under which PostgreSQL may forget what
// the cluster has been told is safe. They are the administrator's choice: no more is done.
func (s *Schema) checkDurability(ctx context.Context) error {
	var commit, fsync string
	err := s.db.Get(ctx, database.SQL(`SELECT current_setting('synchronous_commit'), current_setting('fsync')`), &commit, &fsync)
	if err != nil {
		return fmt.Errorf("read PostgreSQL's settings: %w", err)
	}
	if commit == "off" || fsync == "off" {
		s.logger.Warn("a crash of PostgreSQL may lose memberships that were acknowledged: turn synchronous_commit and fsync on",
			"synchronous_commit", commit, "fsync", fsync)
	}
	return nil
}
