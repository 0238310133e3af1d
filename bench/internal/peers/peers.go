// Package peers starts the systems that Headcount is compared with, and writes to them: Redis, PostgreSQL, etcd, and a
// handler that does nothing.
package peers

import (
	"cmp"
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"headcount/bench/internal/drive"
	"headcount/bench/local"
	"headcount/pg/pglocal"
	"headcount/tools/dial"
)

// Peer is a system that can keep memberships.
type Peer struct {
	Name       string
	Durability string // what of a write is safe when it is acknowledged
	Copies     int    // of every membership

	// Missing says what has to be installed before the peer can be started; "": nothing.
	Missing func() string
	// Start starts the peer, which ends with its service, and with this process.
	Start func(ctx context.Context, o Setup) (*drive.Service, error)
}

// Setup is what a peer is started with.
type Setup struct {
	Nodes local.Options // of Headcount; the others take only the port
	Dir   string        // exists, for the data
	Bulk  int           // records of the largest request

	Timeout time.Duration // of a request to etcd; 0: none
}

// All lists the peers in the order in which they are measured.
func All() []Peer {
	return []Peer{
		emptyPeer("empty", "none: nothing is kept", false),
		emptyPeer("fsync", "the body is written over and over in one file, and synced", true),
		headcountPeer("headcount", "none", nothingMissing),
		headcountPeer("headcount+postgresql", "auto", PostgresMissing),
		redisPeer("redis", "none: lost with the process", "--appendonly", "no"),
		redisPeer("redis+fsync", "synced by one", "--appendonly", "yes", "--appendfsync", "always"),
		postgresPeer(),
		Etcd(),
	}
}

// nothingMissing is for what this module brings itself.
func nothingMissing() string { return "" }

// PostgresMissing says what has to be installed for PostgreSQL, or "".
func PostgresMissing() string {
	if _, ok := pglocal.Find(); !ok {
		return "PostgreSQL (package postgresql)"
	}
	return ""
}

// programMissing looks for a program in PATH.
func programMissing(program, debian string) string {
	if _, err := exec.LookPath(program); err != nil {
		return program + " (package " + debian + ")"
	}
	return ""
}

// headcountPeer is three nodes, each a process.
func headcountPeer(name, postgres string, missing func() string) Peer {
	return Peer{
		Name: name, Durability: "synced by two of three", Copies: 3, Missing: missing,
		Start: func(ctx context.Context, o Setup) (*drive.Service, error) {
			o.Nodes.Postgres = postgres
			s, _, err := drive.StartCluster(ctx, o.Nodes)
			return s, err
		},
	}
}

// emptyPeer is the handler that does nothing, or nothing but to sync what it got.
func emptyPeer(name, durability string, sync bool) Peer {
	return Peer{
		Name: name, Durability: durability, Missing: nothingMissing,
		Start: func(ctx context.Context, o Setup) (*drive.Service, error) {
			if sync {
				return StartEmpty(ctx, dial.Credentials{}, o.Nodes.Port, 1, 0, filepath.Join(o.Dir, "synced"))
			}
			return StartEmpty(ctx, dial.Credentials{}, o.Nodes.Port, local.Nodes, 0, "")
		},
	}
}

// distinct returns the memberships in one order and without repetitions: the latest expiry of
// each.
func distinct(batch []drive.Membership) []drive.Membership {
	sorted := slices.SortedFunc(slices.Values(batch), func(a, b drive.Membership) int {
		return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Segment, b.Segment), cmp.Compare(b.Expiry, a.Expiry))
	})
	return slices.CompactFunc(sorted, func(a, b drive.Membership) bool { return a.User == b.User && a.Segment == b.Segment })
}
