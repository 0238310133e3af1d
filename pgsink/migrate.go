package pgsink

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"headcount/pg/pgurl"
	"headcount/pgsink/internal/migrate"
)

// ErrSchemaNewer means that a newer release has migrated the database to a schema that this program does not know.
var ErrSchemaNewer = migrate.ErrNewer

// ErrHasRows means that [MigrateDown] would drop data.
var ErrHasRows = migrate.ErrHasRows

// MigrateUp brings the database to the newest schema, and the table users to the newest layout, which takes long on a large
// table but does not stop the copy. On a database that has both already it only reads. After an error, the completed steps
// stay, and the next call goes on from there.
func MigrateUp(ctx context.Context, url string) error {
	return MigrateUpReporting(ctx, url, func(string) {})
}

// MigrateUpReporting is like [MigrateUp], but calls report as each step of a conversion begins, and with warnings about what
// logical replication subscribers of the database now need.
func MigrateUpReporting(ctx context.Context, url string, report func(doing string)) error {
	s, err := OpenWithoutSeat(url, Options{})
	if err != nil {
		return err
	}
	defer s.Close()
	return s.schema.Up(ctx, report)
}

// MigrateDown takes back the given number of migrations, at least 1, newest first, and stops at an empty schema. It drops
// data only with force, and otherwise fails with [ErrHasRows]. Nodes that still run would bring the schema up again: stop them first.
func MigrateDown(ctx context.Context, url string, steps int, force bool) error {
	if steps < 1 {
		return fmt.Errorf("migrate down: %d steps: give at least 1", steps)
	}
	config, err := parseForMigration(url)
	if err != nil {
		return err
	}
	return migrate.Down(ctx, config, steps, force)
}

// SchemaVersion returns the database's schema version; 0 for a database without any.
func SchemaVersion(ctx context.Context, url string) (int, error) {
	config, err := parseForMigration(url)
	if err != nil {
		return 0, err
	}
	return migrate.Version(ctx, config)
}

func parseForMigration(url string) (*pgx.ConnConfig, error) {
	return pgurl.Configure(url, Options{}.withDefaults().limits())
}

// Try checks whether nodes could copy to the database at a URL. It returns nil if they could, and otherwise the obstacle. It
// changes nothing.
func Try(ctx context.Context, url string) error {
	config, err := parseForMigration(url)
	if err != nil {
		return err
	}
	return migrate.Try(ctx, config)
}
