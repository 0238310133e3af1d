// Package upload defines the types of an upload that the API, the nodes and the shards have in common. An upload is many writes
// that count as of the moment at which the first was announced. docs/API.md#uploads has the rules, and
// docs/design/ARCHITECTURE.md the design.
package upload

import (
	"fmt"
	"math/rand/v2"
	"strconv"
)

// Bounds of a lease, in seconds.
const (
	LeaseMin     = 5
	LeaseDefault = 10 * 60
	LeaseMax     = 24 * 60 * 60
)

// TargetsMax bounds the segments that one upload names, with those that others empty or replace while it is open.
const TargetsMax = 1 << 18

// ID names an upload. It is random, so a restored cluster never gives one out again. It is never 0.
type ID uint64

// idBits is as many as the title of a draft has room for. The lowest says whether the upload replaces.
const idBits = 55

// NewID returns a random ID for an upload that replaces segments, or for one that adds to them.
func NewID(replaces bool) ID {
	id := 2 * (1 + rand.N[ID](1<<(idBits-1)-1))
	if replaces {
		id++
	}
	return id
}

// Replaces reports whether the upload's records go to drafts.
func (id ID) Replaces() bool { return id&1 == 1 }

func (id ID) String() string { return fmt.Sprintf("%014x", uint64(id)) }

// ParseID is the reverse of [ID.String].
func ParseID(text string) (_ ID, ok bool) {
	n, err := strconv.ParseUint(text, 16, idBits)
	return ID(n), err == nil && n != 0 && ID(n).String() == text
}

// Tally counts what has happened since an upload began.
type Tally struct {
	Memberships uint64 `json:"memberships"` // that it has written, repeated requests included

	// The writes of others that stand. Additions and removals count until their segment is replaced.
	Additions uint64 `json:"laterAdditions"`
	Removals  uint64 `json:"laterRemovals"`
	Erasures  uint64 `json:"laterErasures"`
}

// Stage says whether an upload can replace a segment. If shards report different stages, the highest one applies.
type Stage uint8

// The stages. Snapshots have the values of Open, Outdated and Replaced.
const (
	Open     Stage = 1 // the upload can replace the segment
	NoRoom   Stage = 2 // the segment would be one too many
	Unnamed  Stage = 3 // the segment is not among the upload's targets
	Outdated Stage = 4 // something newer has emptied or replaced the segment
	Replaced Stage = 5 // the upload has replaced the segment
	Ended    Stage = 6 // the upload is not known
)

// Progress is what shards know of an upload, and of one segment.
type Progress struct {
	Tally
	Stage  Stage
	IsFull bool `json:",omitempty"` // the upload has [TargetsMax] targets
}

// Add merges the progress of another shard into p.
func (p *Progress) Add(other Progress) {
	p.Memberships += other.Memberships
	p.Additions += other.Additions
	p.Removals += other.Removals
	p.Erasures += other.Erasures
	p.Stage = max(p.Stage, other.Stage)
	p.IsFull = p.IsFull || other.IsFull
}
