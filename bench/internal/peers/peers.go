package main

import (
	"cmp"
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"

	"headcount/bench/local"
	"headcount/pglocal"
)

// peer is a system that can keep memberships.
type peer struct {
	name       string
	durability string // what of a write is safe when it is acknowledged
	copies     int    // of every membership

	// missing says what has to be installed before it can be started; "": nothing.
	missing func() string
	// start starts it with its data in a directory that exists. It ends with stop, and with
	// this process.
	start func(ctx context.Context, c *compareCommand, dir string) (*service, error)
}

// peers in the order in which they are measured.
func peers() []peer {
	return []peer{
		emptyPeer("empty", "none: nothing is kept", false),
		emptyPeer("fsync", "the body is written over and over in one file, and synced", true),
		headcountPeer("headcount", "none", nothingMissing),
		headcountPeer("headcount+postgresql", "auto", postgresMissing),
		redisPeer("redis", "none: lost with the process", "--appendonly", "no"),
		redisPeer("redis+fsync", "synced by one", "--appendonly", "yes", "--appendfsync", "always"),
		postgresPeer(),
		etcdPeer(),
	}
}

// nothingMissing is for what this module brings itself.
func nothingMissing() string { return "" }

func postgresMissing() string {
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
func headcountPeer(name, postgres string, missing func() string) peer {
	return peer{
		name: name, durability: "synced by two of three", copies: 3, missing: missing,
		start: func(ctx context.Context, c *compareCommand, _ string) (*service, error) {
			nodes := c.nodes
			nodes.Postgres = postgres
			s, _, err := (&clusterOptions{nodes: nodes}).start(ctx)
			return s, err
		},
	}
}

// emptyPeer is the handler that does nothing, or nothing but to sync what it got.
func emptyPeer(name, durability string, sync bool) peer {
	return peer{
		name: name, durability: durability, missing: nothingMissing,
		start: func(ctx context.Context, c *compareCommand, dir string) (*service, error) {
			if sync {
				return startEmpty(ctx, c.nodes.Port, 1, 0, filepath.Join(dir, "synced"))
			}
			return startEmpty(ctx, c.nodes.Port, local.Nodes, 0, "")
		},
	}
}

// port is one above the first node's, as it is written in a command line.
func (c *compareCommand) port(above int) string { return strconv.Itoa(c.nodes.Port + above) }

// distinct returns the memberships in one order and without repetitions: the latest expiry of
// each.
func distinct(batch []membership) []membership {
	sorted := slices.SortedFunc(slices.Values(batch), func(a, b membership) int {
		return cmp.Or(cmp.Compare(a.user, b.user), cmp.Compare(a.segment, b.segment), cmp.Compare(b.expiry, a.expiry))
	})
	return slices.CompactFunc(sorted, func(a, b membership) bool { return a.user == b.user && a.segment == b.segment })
}
