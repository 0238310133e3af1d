// Package dbtest prepares a database for the tests of the parts of pgsink.
package dbtest

import (
	"log/slog"
	"testing"

	"headcount/internal/testenv/pgtest"
	"headcount/pgsink/internal/database"
	"headcount/pgsink/internal/migrate"
)

// Migrated returns a new database with the newest schema, and connections to it that have further parameters.
func Migrated(t testing.TB, parameters string) (url string, db database.DB, schema *migrate.Schema) {
	t.Helper()
	url = pgtest.NewDatabase(t)
	schema = migrate.New(database.DB{Pool: pgtest.OpenPool(t, url)}, slog.New(slog.DiscardHandler), 0)
	if err := schema.Prepare(pgtest.Soon(t)); err != nil {
		t.Fatal(err)
	}
	return url, database.DB{Pool: pgtest.OpenPool(t, url+parameters)}, schema
}
