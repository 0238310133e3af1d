package replica

import (
	"slices"

	"headcount/node/internal/peers"
)

// HashKey returns the cluster's hash key, under which PostgreSQL keeps its suppressed users.
func (o *Outbox) HashKey() [16]byte { return [16]byte(o.of.birth().HashKey) }

// HasOlderNodes reports whether any node reports a release that cannot copy to a schema with suppressions. A node that is
// down does not count: its copying would merely wait until it is upgraded, whereas a suppression that is not stored would
// be lost.
func (o *Outbox) HasOlderNodes() bool {
	return slices.ContainsFunc(o.of.Document.Newest().NodeIDs(), func(id string) bool {
		r, heard := o.of.Peers.Latest(id)
		return heard && r.Understands() < peers.VersionPurges
	})
}
