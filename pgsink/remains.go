package pgsink

import (
	"context"

	"headcount/pgsink/internal/readback"
)

// Remains is what a database tells of a cluster whose nodes and backups are lost.
type Remains struct {
	Incarnation  string   // of the cluster that has copied last
	HashKey      [16]byte // under which the most users are suppressed; zero if none is
	Suppressions int64    // how many those are
}

// ReadRemains returns those in the database at a URL. It changes nothing.
func ReadRemains(ctx context.Context, url string) (r Remains, err error) {
	config, err := parseForMigration(url)
	if err != nil {
		return r, err
	}
	found, err := readback.ReadRemains(ctx, config)
	return Remains(found), err
}
