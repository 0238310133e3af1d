package pgsink

import (
	"context"
	"fmt"
	"sync/atomic"
)

// Nodes copy to no schema that is newer than their own. So a database stays at one of these until the cluster needs
// more, and older nodes can take part in an upgrade, and can be gone back to.
const (
	versionReleased     = 6
	versionSuppressions = 7
	versionFeed         = 8
	versionLargeLists   = 9
	versionNewest       = versionLargeLists
)

// schema remembers that the database's schema was brought up to date.
type schema struct {
	turn    chan struct{} // capacity 1: a lock, held by the Run that migrates
	version atomic.Int64  // that it has at least

	expiresBy atomic.Bool // the table users was last seen with that column
}

func (s *schema) puts() *puts {
	if s.expiresBy.Load() {
		return expiresByPuts
	}
	return plainPuts
}

func newSchema() schema { return schema{turn: make(chan struct{}, 1)} }

// forget is called when the schema turns out to be missing: a new database.
func (s *schema) forget() { s.version.Store(0) }

func (s *schema) has(version int) bool { return s.version.Load() >= int64(version) }

// ensureSchema migrates, once for all Runs of the Sink.
func (s *Sink) ensureSchema(ctx context.Context) error { return s.ensureMigrated(ctx, versionReleased) }

// ensureMigrated is ensureSchema, for a version that is needed.
func (s *Sink) ensureMigrated(ctx context.Context, needed int) error {
	if s.schema.has(needed) {
		return nil
	}
	select {
	case s.schema.turn <- struct{}{}:
		defer func() { <-s.schema.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.schema.has(needed) {
		return nil
	}
	version, err := currentVersion(ctx, s.config)
	if err != nil {
		return err
	}
	if version < versionReleased {
		needed = versionNewest
	}
	if err := s.migrateFrom(ctx, version, needed); err != nil {
		return err
	}
	if version == 0 { // the table is new: see keepConverted for all others
		if err := s.addColumn(ctx); err != nil {
			return err
		}
	}
	if _, err := s.readLayout(ctx); err != nil {
		return err
	}
	if err := s.checkDurability(ctx); err != nil {
		return err
	}
	if err := s.checkEncoding(ctx); err != nil {
		return err
	}
	s.schema.version.Store(int64(max(version, needed)))
	return nil
}

// checkDurability warns of settings under which PostgreSQL may forget what
// the cluster has been told is safe. They are the administrator's choice: no more is done.
func (s *Sink) checkDurability(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.roundTripMax())
	defer cancel()
	var commit, fsync string
	err := s.queryRow(ctx, `SELECT current_setting('synchronous_commit'), current_setting('fsync')`).Scan(&commit, &fsync)
	if err != nil {
		return fmt.Errorf("read PostgreSQL's settings: %w", err)
	}
	if commit == "off" || fsync == "off" {
		s.o.Logger.Warn("a crash of PostgreSQL may lose memberships that were acknowledged: turn synchronous_commit and fsync on",
			"synchronous_commit", commit, "fsync", fsync)
	}
	return nil
}
