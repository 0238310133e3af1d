package datadir

import "headcount/cluster"

// Share says that the directory has one node's part of a backup, and is in no cluster yet.
type Share struct {
	// Digest is equal on nodes that have restored the same backup for the same placement. "": the restore has not finished.
	Digest string `json:"digest,omitempty"`
	// Document is what the cluster begins with, but for its incarnation and its nodes' instances and addresses.
	Document *cluster.State `json:"document,omitempty"`
}

// Share returns the directory's share of a backup, or nil if it has none. It has none once a cluster's document is stored.
func (d *Dir) Share() *Share { return d.identity.Load().Share }

// BeginShare marks the directory until [Dir.Rebuild] has succeeded, so that nodes whose restores were all interrupted
// do not create an empty cluster.
func (d *Dir) BeginShare() error {
	return d.update(func(w *Identity) bool {
		w.Share = new(Share)
		return true
	})
}
