package raftgroup

import (
	"log/slog"

	"headcount/transport"
)

// HostOptions are what [OpenHost] needs.
type HostOptions struct {
	Dir       string // of the groups' directories
	Transport *transport.Transport
	Address   func(node string) (string, error)
	// Shares reports whether no program of an earlier version is in the cluster, or can come back.
	Shares func() bool
	// SnapshotRate bounds the bytes per second of all snapshots that are sent; 0: nothing does.
	SnapshotRate int64
	Fatal        func(error)
	Logger       *slog.Logger
}

// Host is what the groups of one node share.
type Host struct {
	options HostOptions
	sending throttle
}

// OpenHost is called before any group is opened.
func OpenHost(o HostOptions) (*Host, error) {
	return &Host{options: o, sending: throttle{rate: o.SnapshotRate}}, nil
}

// Close is called when all groups are closed.
func (h *Host) Close() error { return nil }
