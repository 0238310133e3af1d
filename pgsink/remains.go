package pgsink

import (
	"context"

	"headcount/pgsink/internal/readback"
)

// Remains is what a database still knows about a cluster whose nodes and backups are lost.
type Remains struct {
	Incarnation  string   // the incarnation of the cluster that copied last
	HashKey      [16]byte // the key under which the most users are suppressed, or else that cluster's; zero if there is none
	Suppressions int64    // the number of users suppressed under HashKey
	IsLastKey    bool     // HashKey is known to be that of the cluster that copied last
}

// ReadRemains reads the [Remains] from the database at a URL. It returns an error if no cluster has copied to that database.
// It changes nothing.
func ReadRemains(ctx context.Context, url string) (r Remains, err error) {
	config, err := parseForMigration(url)
	if err != nil {
		return r, err
	}
	found, err := readback.ReadRemains(ctx, config)
	return Remains(found), err
}
