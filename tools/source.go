package tools

import (
	"context"

	"headcount/client"
)

// Source is where an import reads memberships.
type Source interface {
	// Name identifies the source and how it is read. Marks of other sources are not valid here.
	Name() string

	// Estimate returns about how many memberships there are, -1: unknown.
	Estimate(ctx context.Context) int64

	// Read calls take with all of them, always in the same order, from mark on ("": from the
	// beginning), or from a little before it. It stops at the first error of take.
	Read(ctx context.Context, mark string, take func(Found) error) error
}

// Found is one record of a source, or one membership of a record with several segments.
type Found struct {
	client.Membership

	Remove  bool   // the membership ends
	Trimmed int    // names that had spaces around them
	Problem string // why it is not a valid membership; "": it is
	Place   string // in the source, for people: "line 17"
	Mark    string // in the source, to continue from later; "": none

	Note    string // how the source is read, from here on; "": as before
	Warning string // why this record, and others like it, may be misread; "": nothing new
}
